// Checks that go-redis recovers from faults. README.md describes the probes.
package main

import (
	"context"
	"fmt"
	"log"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"clients/application"
)

const (
	interval     = 500 * time.Millisecond
	recoveryTime = 10 * time.Second
)

var (
	ctx = context.Background()
	// These hash tags belong to three different shards.
	tags                 = []string{"a", "b", "c"}
	succeeded, lastError sync.Map
)

func connect() redis.UniversalClient {
	options := redis.UniversalOptions{DialTimeout: time.Second, ReadTimeout: time.Second}
	if application.Setting("MODE") == "cluster" {
		options.Addrs = []string{application.Node()}
		return redis.NewClusterClient(options.Cluster())
	}
	options.Addrs, options.MasterName = application.Sentinels(), application.Setting("SERVICE")
	return redis.NewFailoverClient(options.Failover())
}

func writeAndRead(client redis.UniversalClient, tag string, number int) error {
	key := fmt.Sprintf("{%s}%d", tag, number)
	if err := client.Set(ctx, key, key, 0).Err(); err != nil {
		return err
	}
	// A failover may lose the value, but cannot turn it into another.
	value, err := client.Get(ctx, key).Result()
	if err == nil && value != key {
		log.Fatalf("GET %s returned %s", key, value)
	}
	return err
}

func main() {
	log.SetFlags(0)
	length, err := time.ParseDuration(application.Setting("SECONDS") + "s")
	if err != nil {
		log.Fatal(err)
	}
	var names []string
	repeat := func(name string, step func(number int) error) {
		names = append(names, name)
		go func() {
			for number := 0; ; number++ {
				if err := step(number); err != nil {
					lastError.Store(name, err)
				} else {
					succeeded.Store(name, true)
				}
				time.Sleep(interval)
			}
		}()
	}
	client := connect()
	for index := range tags {
		tag := tags[index]
		repeat("worker "+tag, func(number int) error { return writeAndRead(client, tag, number) })
	}
	repeat("publisher", func(number int) error { return client.Publish(ctx, "news", number).Err() })
	messages := client.Subscribe(ctx, "news").Channel()
	repeat("subscriber", func(int) error { <-messages; return nil })

	time.Sleep(length - recoveryTime)
	control := connect()
	for _, tag := range tags {
		if err := writeAndRead(control, tag, -1); err != nil {
			log.Print("not judged, because a new client fails: ", err)
			return
		}
	}
	for _, name := range names {
		succeeded.Delete(name)
	}
	time.Sleep(recoveryTime)
	for _, name := range names {
		if _, hasRecovered := succeeded.Load(name); !hasRecovered {
			err, _ := lastError.Load(name)
			log.Fatalf("the %s never recovered: %v", name, err)
		}
	}
	log.Print("recovered")
}
