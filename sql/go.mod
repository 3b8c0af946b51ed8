module github.com/kalamdb/kalamdb-go/sql

go 1.26.2

require (
	github.com/cockroachdb/apd/v3 v3.2.3
	github.com/dolthub/vitess v0.0.0-20260728212736-0542037326d7
	github.com/kalamdb/kalamdb-go/commons v0.0.0
	github.com/kalamdb/kalamdb-go/store v0.0.0
	golang.org/x/text v0.43.0
)

require (
	github.com/blevesearch/snowballstem v0.9.0 // indirect
	go.uber.org/goleak v1.3.0 // indirect
)

require (
	github.com/cespare/xxhash/v2 v2.3.0 // indirect
	github.com/fxamacker/cbor/v2 v2.10.0 // indirect
	github.com/google/uuid v1.6.0 // indirect
	github.com/kalamdb/kalamdb-go/internal v0.0.0
	github.com/lib/pq v1.12.3 // indirect
	github.com/oklog/ulid/v2 v2.1.2 // indirect
	github.com/tidwall/btree v1.8.2 // indirect
	github.com/vmihailenco/msgpack/v5 v5.4.1 // indirect
	github.com/vmihailenco/tagparser/v2 v2.0.0 // indirect
	github.com/x448/float16 v0.8.4 // indirect
	golang.org/x/sys v0.49.0
	google.golang.org/genproto/googleapis/rpc v0.0.0-20260904194346-d0f1323225a4 // indirect
	google.golang.org/grpc v1.83.2 // indirect
	google.golang.org/protobuf v1.36.12 // indirect
)

replace github.com/kalamdb/kalamdb-go/commons => ../commons

replace github.com/kalamdb/kalamdb-go/store => ../store

replace github.com/kalamdb/kalamdb-go/internal => ../internal
