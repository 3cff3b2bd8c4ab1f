// The test program described in ../README.md, written with Restate's Go SDK.
package main

import (
	"context"
	"log"
	"os"

	restate "github.com/restatedev/sdk-go"
	"github.com/restatedev/sdk-go/server"
)

// With "client URL", runs as a client of that ingress. Otherwise serves the handlers, with the given port and
// directory.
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

// The services that Restate's conformance suite calls. The suite determines their names.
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
