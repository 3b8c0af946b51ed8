// Package bucket tests backups to a real S3 server that answers as slowly as a distant one: how far
// a continuous backup falls behind, how long listings take, and how many requests it all costs.
// It has only tests, which `make s3` runs at a small size and `make slow-bucket` at full size.
package bucket
