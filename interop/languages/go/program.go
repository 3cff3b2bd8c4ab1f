// The program of ../README.md in Restate's SDK for Go.
package main

import (
	"context"
	"log"
	"os"

	restate "github.com/restatedev/sdk-go"
	"github.com/restatedev/sdk-go/server"
)

// As a client, of the ingress whose URL follows; or serving, on the port and with the folder that it is given.
func main() {
	if os.Args[1] == "client" {
		if err := useClient(os.Args[2]); err != nil {
			log.Fatal(err)
		}
		return
	}
	endpoint := server.NewRestate().WithIdentityV1(os.Getenv("E2E_REQUEST_SIGNING"))
	for _, service := range services() {
		endpoint.Bind(service)
	}
	log.Fatal(endpoint.Start(context.Background(), "127.0.0.1:"+os.Args[1]))
}

// The services that Restate's own conformance suite drives. Their names are the suite's.
func services() []restate.ServiceDefinition {
	return []restate.ServiceDefinition{
		counter(), listObject(), mapObject(),
		proxy(),
		failing(),
		awakeableHolder(),
		killTestRunner(), killTestSingleton(),
		cancelTestRunner(), cancelTestBlockingService(),
		blockAndWaitWorkflow(),
		nonDeterministic(),
		testUtilsService(),
		virtualObjectCommandInterpreter(),
	}
}
