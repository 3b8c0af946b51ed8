module github.com/kalamdb/kalamdb-go/internal

go 1.26.0

require (
	github.com/kalamdb/kalamdb-go/commons v0.0.0
	go.uber.org/goleak v1.3.0
)

require github.com/cespare/xxhash/v2 v2.3.0 // indirect

require (
	github.com/blevesearch/snowballstem v0.9.0
	github.com/oklog/ulid/v2 v2.1.2 // indirect
	go.yaml.in/yaml/v3 v3.0.5 // indirect
	golang.org/x/sys v0.49.0
	golang.org/x/text v0.43.0
)

replace github.com/kalamdb/kalamdb-go/commons => ../commons
