module clients

go 1.25.0

require (
	github.com/redis/go-redis/v9 v9.22.0
	github.com/valkey-io/valkey-go v1.0.76
)
