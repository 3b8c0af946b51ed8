// Package simulated runs long outages against whole servers in simulated time, where the aims for
// recovery hold however busy the machine is. See docs/adr/0118-simulated-time.md.
package simulated
