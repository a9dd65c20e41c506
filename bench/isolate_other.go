//go:build !linux

package main

import (
	"context"
	"errors"
	"os/exec"
)

func self(context.Context, string) *exec.Cmd { return nil }

func isolated(context.Context, func() error) error { return errors.New("counting traffic needs Linux") }
