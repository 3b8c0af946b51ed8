// Package simulated runs long outages against whole servers in simulated time, where the aims for
// recovery hold however busy the machine is. See docs/adr/0118-simulated-time.md.
// A test that needs an outside service uses the same network in real time.
package simulated
