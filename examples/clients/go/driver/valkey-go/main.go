// The scorecard's driver for valkey-go. install-drivers copies the recipe into this folder.
package main

import (
	"context"
	"log"

	"clients/driver"

	"github.com/valkey-io/valkey-go"
)

var background = context.Background()

type adapter struct {
	valkey.Client
	usesRecipe bool
}

func main() {
	driver.Run(func(target driver.Target) driver.Client {
		client, err := build(target)
		if err != nil {
			log.Fatal(err)
		}
		return adapter{client, target.UsesRecipe}
	})
}

func build(target driver.Target) (valkey.Client, error) {
	option := valkey.ClientOption{InitAddress: target.Addresses}
	option.Sentinel.MasterSet = target.Service
	switch {
	case !target.UsesRecipe:
		return valkey.NewClient(option)
	case target.Mode == "sentinel":
		return connectSentinel(option)
	case target.Mode == "cluster":
		return connectCluster(option)
	default:
		return connect(option)
	}
}

func (a adapter) Incr(key string) (int64, error) {
	return a.Do(background, a.B().Incr().Key(key).Build()).AsInt64()
}

func (a adapter) Push(queue, job string) (int64, error) {
	return a.Do(background, a.B().Rpush().Key(queue).Element(job).Build()).AsInt64()
}

func (a adapter) Publish(channel, message string) (int64, error) {
	if a.usesRecipe {
		return publish(background, a.Client, channel, message)
	}
	return a.Do(background, a.B().Publish().Channel(channel).Message(message).Build()).AsInt64()
}

func (a adapter) Pop(queue, taken string, handle func(string)) error {
	if a.usesRecipe {
		return workOnce(background, a.Client, queue, taken, handle)
	}

	popped, err := a.Do(background, a.B().Blpop().Key(queue).Timeout(2).Build()).AsStrSlice()
	if valkey.IsValkeyNil(err) {
		return nil
	}
	if err == nil {
		handle(popped[1])
	}
	return err
}

func (a adapter) Listen(channel string, handle func(string)) error {
	if a.usesRecipe {
		listen(background, a.Client, channel, handle)
		return nil
	}

	subscribe := a.B().Subscribe().Channel(channel).Build()
	return a.Receive(background, subscribe, func(message valkey.PubSubMessage) {
		handle(message.Message)
	})
}
