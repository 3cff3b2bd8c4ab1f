package main

import (
	"os"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// ConnectToShop holds the example of docs/slipway/grpc.md, so that it is compiled.
func ConnectToShop() (*grpc.ClientConn, error) {
	target := strings.TrimPrefix(os.Getenv("SHOP_API_URL"), "http://")
	connection, err := grpc.NewClient(target, grpc.WithTransportCredentials(insecure.NewCredentials()))
	return connection, err
}
