// valkey-go in a failover of `rebound serve`.
package main

import (
	"context"
	"log"

	"github.com/valkey-io/valkey-go"

	"clients/application"
)

func main() {
	// Client-side caching needs CLIENT TRACKING, which is not modelled.
	options := valkey.ClientOption{ClientName: "valkey-go", DisableCache: true}
	// By default the number of connections depends on the number of processors.
	options.PipelineMultiplex = -1
	options.InitAddress = []string{application.Node()}
	switch application.Setting("MODE") {
	case "standalone":
		options.Standalone.EnableRedirect = true
	case "sentinel":
		options.InitAddress = application.Sentinels()
		options.Sentinel.MasterSet = application.Setting("SERVICE")
		options.Sentinel.ClientName = options.ClientName
	}
	client, err := valkey.NewClient(options)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	do := func(command valkey.Completed) (string, error) {
		if reply, err := client.Do(context.Background(), command).ToString(); !valkey.IsValkeyNil(err) {
			return reply, err
		}
		return "", nil
	}
	application.Run(
		func(key string) (string, error) { return do(client.B().Set().Key(key).Value(key).Build()) },
		func(key string) (string, error) { return do(client.B().Get().Key(key).Build()) },
	)
}
