//go:build linux

package main

import (
	"fmt"
	"log"
	"os"
	"os/exec"
	"syscall"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// again returns the command that starts this program once more, in a role.
func again(role string) *exec.Cmd {
	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Env = append(os.Environ(), roleVariable+"="+role)
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// isolated has run called in a network namespace, whose loopback carries nothing else. If the
// system allows none, it says so and goes on without.
func isolated(run func() error) error {
	if os.Getenv(roleVariable) == roleIsolated {
		if err := raiseLoopback(); err != nil {
			return fmt.Errorf("set the loopback up: %w", err)
		}
		return run()
	}
	cmd := again(roleIsolated)
	cmd.Stdout = os.Stdout
	cmd.SysProcAttr.Cloneflags = syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET
	cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}
	if err := cmd.Start(); err != nil {
		log.Printf("no network namespace, so the traffic of other programs is counted, too: %v", err)
		return run()
	}
	return cmd.Wait()
}

func raiseLoopback() error {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(socket) }() // nothing was written
	request, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_UP)
	return unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, request)
}

// traffic returns how many bytes the loopback has carried, with the headers of their packets.
func traffic() (uint64, error) {
	self, err := procfs.Self()
	if err != nil {
		return 0, err
	}
	devices, err := self.NetDev()
	return devices["lo"].TxBytes, err
}
