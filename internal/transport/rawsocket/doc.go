// Package rawsocket reads and writes a TCP connection without involving Go's scheduler.
//
// Package net treats each read and write as a system call that may block, which wakes the runtime's
// monitor thread on a server that is not saturated. That thread then polls for a while, and may
// hand the caller's processor to another thread. Go's sockets never block, so on Linux, small reads
// and writes here are raw system calls. Waiting, deadlines and Close still go through package net.
package rawsocket
