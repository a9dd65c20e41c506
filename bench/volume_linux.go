package main

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"syscall"
)

// withPrivateMounts calls run in a process with its own mount namespace.
func withPrivateMounts(ctx context.Context, run func() error) error {
	if os.Geteuid() != 0 {
		return errors.New("simulating volumes needs root, for mounts, loop devices and cgroups")
	}
	if os.Getenv(roleVariable) == roleIsolated {
		return run()
	}
	cmd := self(ctx, roleIsolated)
	cmd.Stdout = os.Stdout
	// The process must get the chance to remove its own processes, devices and cgroups.
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.SysProcAttr.Pdeathsig = syscall.SIGTERM
	cmd.SysProcAttr.Unshareflags = syscall.CLONE_NEWNS // Go also makes all mounts private.
	return cmd.Run()
}

// volumeServer returns the command that serves a volume. It has its own process group,
// so that it still serves the unmount after Ctrl-C.
func volumeServer() *exec.Cmd {
	cmd := exec.Command("/proc/self/exe")
	cmd.Env = append(os.Environ(), roleVariable+"="+roleVolume)
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return cmd
}
