module github.com/dynaring/dynaring/cmd/internal/test/goclient

go 1.27.0

require (
	github.com/dynaring/dynaring v0.0.0
	github.com/dynaring/dynaring/siblings v0.0.0
	github.com/redis/go-redis/v9 v9.24.1
)

require (
	github.com/cespare/xxhash/v2 v2.3.0 // indirect
	go.uber.org/atomic v1.12.0 // indirect
	golang.org/x/sys v0.51.0 // indirect
)

replace (
	github.com/dynaring/dynaring => ../../../..
	github.com/dynaring/dynaring/siblings => ../../../../siblings
)
