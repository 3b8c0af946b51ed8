module github.com/kalamdb/kalamdb-go/internal

go 1.27.0

require (
	github.com/blevesearch/snowballstem v0.9.0
	github.com/kalamdb/kalamdb-go/commons v0.0.0
	go.uber.org/goleak v1.3.0
	golang.org/x/sys v0.51.0
	golang.org/x/text v0.45.0
)

require (
	github.com/cespare/xxhash/v2 v2.3.0 // indirect
	github.com/oklog/ulid/v2 v2.1.2 // indirect
)

replace github.com/kalamdb/kalamdb-go/commons => ../commons
