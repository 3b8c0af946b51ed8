// Package emulators tests Azure and Google storages against Azurite and fake-gcs-server, which
// `make emulators` installs. It has only tests, and they connect only to loopback addresses.
package emulators
