package packages_test

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
)

// room is a folder that programs take for the root of the machine. What is mounted in it no
// other process sees, and it is gone when the test's process ends.
type room struct {
	dir    string // as processes in the room's mounts see it
	holder int    // the process that keeps the mounts
}

// newRoom runs a script that mounts things below the folder $1.
func newRoom(t *testing.T, dir, script string) room {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("skipped: this package is installed by root only")
	}
	holder := exec.Command(tool(t, "unshare"), "--mount", "--propagation", "private", "sh", "-ec",
		script+"\necho ready; exec cat", "sh", dir)
	in, err := holder.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := holder.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	var errs strings.Builder
	holder.Stderr = &errs
	if err := holder.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = in.Close() // by which cat ends
		_ = holder.Wait()
	})
	if line, err := bufio.NewReader(out).ReadString('\n'); line != "ready\n" {
		_, _ = io.Copy(io.Discard, out)
		t.Skipf("skipped: no folder can be made a root here: %v %s", err, &errs)
	}
	return room{dir: dir, holder: holder.Process.Pid}
}

// tool returns the path of a program of the machine.
func tool(t *testing.T, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		t.Skipf("skipped: this package is installed with %s, which is missing", name)
	}
	return path
}

// words are those by which a command is run in the room, as a user such as 65532:65532 or,
// for "", as root.
func (r room) words(t *testing.T, user string, command ...string) []string {
	t.Helper()
	words := []string{tool(t, "nsenter"), "--mount=/proc/" + strconv.Itoa(r.holder) + "/ns/mnt",
		tool(t, "chroot")}
	if user != "" {
		words = append(words, "--userspec="+user, "--groups=")
	}
	return append(append(words, r.dir), command...)
}

// path returns where other processes find a file of the room.
func (r room) path(name string) string {
	return "/proc/" + strconv.Itoa(r.holder) + "/root" + r.dir + name
}

// run runs a command as root and returns what it says.
func (r room) run(t *testing.T, command ...string) string {
	t.Helper()
	words := r.words(t, "", command...)
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Env = append(os.Environ(), "DEBIAN_FRONTEND=noninteractive")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(command, " "), err, out)
	}
	return string(out)
}
