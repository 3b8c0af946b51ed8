package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// relayArg makes this program a relay.
const relayArg = "relay"

// relay is the floor of the apps' costs: a server without logins, SQL, rows or WebSocket frames.
// Its clients send lines, and a zero byte ends each response:
//
//   - "watch" joins the room.
//   - "say" syncs a record, and writes a message of 900 bytes to each socket in the room.
//   - A URL makes it stream a model's answer to the room, or to the sender if the room is empty.
//     Every 80 ms, it syncs one record and writes the new text of all answers.
type relay struct {
	log *os.File

	mu      sync.Mutex
	room    []net.Conn
	pending map[net.Conn][]byte
}

// runRelay prints its address, and serves until a client disconnects or a request fails.
func runRelay(logFile string, out io.Writer) error {
	log, err := os.OpenFile(logFile, os.O_CREATE|os.O_WRONLY|syscall.O_DSYNC, 0o600)
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	fmt.Fprintln(out, listener.Addr())
	r, failed := &relay{log: log, pending: map[net.Conn][]byte{}}, make(chan error)
	go func() { // like the clients' goroutines, it ends with the process
		for {
			c, err := listener.Accept()
			if err != nil {
				failed <- err
				return
			}
			go func() { failed <- r.serve(c) }()
		}
	}()
	for tick := time.Tick(80 * time.Millisecond); err == nil; {
		select {
		case <-tick:
			err = r.writePending()
		case err = <-failed:
		}
	}
	return err
}

func (r *relay) writePending() (err error) {
	r.mu.Lock()
	pending := r.pending
	r.pending = map[net.Conn][]byte{}
	r.mu.Unlock()
	if len(pending) > 0 {
		_, err = r.log.WriteAt(make([]byte, 400), 0)
	}
	for c, text := range pending {
		_, writeErr := c.Write(append(bytes.Repeat([]byte("x"), 150), text...))
		err = cmp.Or(err, writeErr)
	}
	return err
}

func (r *relay) serve(c net.Conn) (err error) {
	for lines := bufio.NewScanner(c); err == nil && lines.Scan(); {
		r.mu.Lock()
		receivers, response := r.room, []byte{0}
		if lines.Text() == "watch" {
			r.room, receivers = append(r.room, c), nil
		}
		r.mu.Unlock()
		if receivers == nil {
			receivers = []net.Conn{c}
		}
		switch lines.Text() {
		case "watch":
		case "say":
			_, err = r.log.WriteAt(make([]byte, 400), 0)
			response = append(bytes.Repeat([]byte("x"), 900), 0)
		default:
			err = r.stream(lines.Text(), receivers)
		}
		for i := 0; i < len(receivers) && err == nil; i++ {
			_, err = receivers[i].Write(response)
		}
	}
	return err
}

func (r *relay) stream(url string, receivers []net.Conn) error {
	req, err := http.NewRequest(http.MethodPost, url, strings.NewReader(
		`{"model": "mock", "stream": true, "messages": [{"role": "user", "content": "hello"}]}`))
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+modeltest.Secret)
	response, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	received := 0
	for lines := bufio.NewScanner(response.Body); lines.Scan(); {
		var event struct {
			Choices []struct{ Delta struct{ Content string } }
		}
		data, ok := bytes.CutPrefix(lines.Bytes(), []byte("data: "))
		if !ok || json.Unmarshal(data, &event) != nil || len(event.Choices) == 0 {
			continue
		}
		text := event.Choices[0].Delta.Content
		received += len(text)
		r.mu.Lock()
		for _, c := range receivers {
			r.pending[c] = append(r.pending[c], text...)
		}
		r.mu.Unlock()
	}
	if received != answerTokens*tokenBytes {
		return fmt.Errorf("the model's answer has %d bytes, with status %s", received, response.Status)
	}
	return nil
}

// measureFloor reports a new relay's cost for the load delivery, answer or assistant.
func (s *appSite) measureFloor(ctx context.Context, load string, sockets int) error {
	ctx, cancel := context.WithTimeout(ctx, harness.Patience) // also ends the relay
	defer cancel()
	self, err := os.Executable()
	process := exec.CommandContext(ctx, self, relayArg, filepath.Join(s.env.Dir, load+".relay"))
	process.Stderr = os.Stderr
	out, pipeErr := process.StdoutPipe()
	if err := cmp.Or(err, pipeErr, process.Start()); err != nil {
		return err
	}
	defer func() {
		cancel()
		_ = process.Wait() // it has ended with its sockets, or was killed
	}()
	conns, responses := make([]net.Conn, sockets), make([]*bufio.Reader, sockets)
	// exchange sends a line on the first of some sockets, and reads a response on each.
	exchange := func(line string, from, to int) error {
		_, err := fmt.Fprintln(conns[from], line)
		for i := from; i < to && err == nil; i++ {
			_, err = responses[i].ReadBytes(0)
		}
		return err
	}
	var address string
	_, err = fmt.Fscan(out, &address)
	for i := 0; i < sockets && err == nil; i++ {
		if conns[i], err = net.Dial("tcp", address); err != nil {
			return err
		}
		defer conns[i].Close()
		if responses[i] = bufio.NewReader(conns[i]); load != "assistant" {
			err = exchange("watch", i, i+1)
		}
	}
	if err != nil {
		return err
	}
	var cost float64
	meter := cpuMeter{pids: []int{process.Process.Pid}}
	url := s.model.URL(modelapi.OpenAI) + "/chat/completions"
	switch load {
	case "delivery":
		cost, err = meter.medianCost(ctx, s.scaled(deliveriesPerRound), 1,
			func(int) error { return exchange("say", 0, sockets) })
	case "answer":
		cost, err = meter.cost(ctx, 1, 1, func(int) error { return exchange(url, 0, sockets) })
	default:
		cost, err = meter.cost(ctx, 1, sockets, func(i int) error { return exchange(url, i, i+1) })
	}
	return s.reportCost(load+"_floor", cost, err)
}
