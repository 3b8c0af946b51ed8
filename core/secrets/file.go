package secrets

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/disk/durable"
)

// inFile reads a secret from a file of dir, and makes it when it is not there. Without
// a directory it lasts as long as the process.
func inFile(dir, name string) (string, error) {
	if dir == "" {
		return random()
	}
	path := filepath.Join(dir, name)
	held, err := os.ReadFile(path)
	switch {
	case err == nil && len(strings.TrimSpace(string(held))) > 0:
		return strings.TrimSpace(string(held)), nil
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return "", fault.Wrap(fault.Internal, err, "read %s", path)
	}
	fresh, err := random()
	if err != nil {
		return "", err
	}
	if err := durable.WriteFile(path, []byte(fresh+"\n")); err != nil {
		return "", fault.Wrap(fault.Internal, err, "write %s", path)
	}
	return fresh, nil
}

func random() (string, error) {
	b := make([]byte, 24)
	if _, err := rand.Read(b); err != nil {
		return "", fmt.Errorf("generate a secret: %w", err)
	}
	return base64.RawURLEncoding.EncodeToString(b), nil
}
