// A go-redis client that writes random values, rarely enough for an emulated machine.
package main

import (
	"context"
	"crypto/rand"
	"log"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
)

func main() {
	duration, err := time.ParseDuration(os.Getenv("REBOUND_SECONDS") + "s")
	if err != nil {
		log.Fatal(err)
	}

	address := os.Getenv("REBOUND_HOST") + ":" + os.Getenv("REBOUND_PORT")
	client := redis.NewClient(&redis.Options{Addr: address})
	for start := time.Now(); time.Since(start) < duration; {
		if err := client.Set(context.Background(), rand.Text(), time.Now(), 0).Err(); err != nil {
			log.Print(err)
		}
		time.Sleep(500 * time.Millisecond)
	}
}
