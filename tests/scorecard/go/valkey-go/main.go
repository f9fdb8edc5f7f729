// The scorecard's driver for valkey-go.
package main

import (
	"context"
	"log"
	"time"

	"scorecard/driver"

	"github.com/valkey-io/valkey-go"
)

var background = context.Background()

// The default. The script `build` replaces it with the function of an excerpt.
var library = struct {
	connect func(valkey.ClientOption) (valkey.Client, error)
}{valkey.NewClient}

type adapter struct{ valkey.Client }

func main() {
	driver.Run(build)
}

func build(target driver.Target) driver.Client {
	client, err := library.connect(valkey.ClientOption{
		InitAddress: target.Addresses,
		Password:    target.Password,
		TLSConfig:   target.TLS,
		Sentinel: valkey.SentinelOption{
			MasterSet: target.Service,
			Password:  target.SentinelPassword,
			TLSConfig: target.TLS,
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	return adapter{client}
}

func (a adapter) Set(key, value string) error {
	return a.Do(background, a.B().Set().Key(key).Value(value).Build()).Error()
}

func (a adapter) Get(key string) error {
	return a.Do(background, a.B().Get().Key(key).Build()).Error()
}

func (a adapter) Incr(key string) (int64, error) {
	return a.Do(background, a.B().Incr().Key(key).Build()).AsInt64()
}

func (a adapter) Batch(key string, isTransaction bool) (int64, error) {
	read := a.B().Get().Key(key).Build()
	increment := a.B().Incrby().Key(key).Increment(1).Build()
	if !isTransaction {
		return a.DoMulti(background, read, increment)[1].AsInt64()
	}

	results := a.DoMulti(background, a.B().Multi().Build(), read, increment, a.B().Exec().Build())
	replies, err := results[3].ToArray()
	if err != nil {
		return 0, err
	}
	return replies[1].AsInt64()
}

func (a adapter) Push(queue, job string) (int64, error) {
	return a.Do(background, a.B().Rpush().Key(queue).Element(job).Build()).AsInt64()
}

func (a adapter) Publish(channel, message string) (int64, error) {
	return a.Do(background, a.B().Publish().Channel(channel).Message(message).Build()).AsInt64()
}

func (a adapter) Pop(queue string, timeout time.Duration, handle func(string)) error {
	pop := a.B().Blpop().Key(queue).Timeout(timeout.Seconds()).Build()
	popped, err := a.Do(background, pop).AsStrSlice()
	if valkey.IsValkeyNil(err) {
		return nil
	}
	if err == nil {
		handle(popped[1])
	}
	return err
}

func (a adapter) Listen(channel string, handle func(string)) error {
	subscribe := a.B().Subscribe().Channel(channel).Build()
	return a.Receive(background, subscribe, func(message valkey.PubSubMessage) {
		handle(message.Message)
	})
}
