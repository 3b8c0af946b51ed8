package main

import (
	"fmt"
	"os"
	"path"
	"strings"
	"testing"
)

// The manual describes one image, whether it is loaded or built with the Dockerfile.
func TestDockerfile_agreesWithTheReleasedImage(t *testing.T) {
	data, err := os.ReadFile("../../Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	c := new(release).imageConfig(platform{}).Config
	want := []string{
		"ENV " + strings.Join(c.Env, " ") + "\n", "USER " + c.User + "\n",
		"WORKDIR " + c.WorkingDir + "\n", fmt.Sprintf("ENTRYPOINT %q\n", c.Entrypoint),
	}
	for port := range c.ExposedPorts {
		want = append(want, "EXPOSE "+port+"\n")
	}
	for volume := range c.Volumes {
		want = append(want, "VOLUME "+volume+"\n")
	}
	for name := range imageFiles(binaries{}) {
		want = append(want, path.Base(name))
	}
	for _, text := range want {
		if !strings.Contains(string(data), text) {
			t.Errorf("the Dockerfile lacks %q", text)
		}
	}
}
