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

// clientsFile is the file that Config.Tokens names.
type clientsFile struct {
	setting string // the name of Config.Tokens in messages
	name    string // "" where there is none
	text    []byte // what it held at first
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

// withoutName returns the error of a file without its name: who takes Config.Tokens for
// Config.Token has a token there.
func withoutName(err error) error {
	if of := (*fs.PathError)(nil); errors.As(err, &of) {
		return fmt.Errorf("cannot %s the file: %w", of.Op, of.Err)
	}
	return err
}

// follow takes over what the file holds whenever that changes, until ctx ends.
func (f *clientsFile) follow(ctx context.Context, logger hclog.Logger) {
	if f.name == "" {
		return
	}
	follow(ctx, logger, f.setting, f.name, f.text, func(text []byte) ([]any, error) { return nil, f.clients.Set(text) })
}
