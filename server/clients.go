package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/httpapi"
)

// clientsFile is the file of client tokens named by Config.Tokens.
type clientsFile struct {
	setting string // the name of Config.Tokens in messages
	name    string // the file's path, or "" if none is configured
	text    []byte // the file's contents at startup
	clients httpapi.Clients
}

func readClients(name, setting string) (*clientsFile, error) {
	f := &clientsFile{name: name, setting: setting}
	if name == "" {
		return f, nil
	}
	var err error
	if f.text, err = os.ReadFile(name); err != nil {
		return nil, fmt.Errorf("%s: %w", setting, withoutName(err))
	}
	if err := f.clients.Set(f.text); err != nil {
		return nil, fmt.Errorf("%s: %s: %w", setting, name, err)
	}
	return f, nil
}

// withoutName removes the path from a file error. If the user confused Config.Tokens with Config.Token, the path
// is a secret.
func withoutName(err error) error {
	if of := (*fs.PathError)(nil); errors.As(err, &of) {
		return fmt.Errorf("cannot %s the file: %w", of.Op, of.Err)
	}
	return err
}

// follow reloads the file whenever it changes, until ctx is done.
func (f *clientsFile) follow(ctx context.Context, logger hclog.Logger) {
	if f.name == "" {
		return
	}
	follow(ctx, logger, f.setting, f.name, f.text, func(text []byte) ([]any, error) { return nil, f.clients.Set(text) })
}
