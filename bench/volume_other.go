//go:build !linux

package main

import (
	"context"
	"errors"
	"os/exec"
)

func withPrivateMounts(context.Context, func() error) error {
	return errors.New("simulating volumes needs Linux")
}

func volumeServer() *exec.Cmd { return nil }
