package oserr

import (
	"fmt"
	"net"
	"os"
	"runtime"
	"syscall"
	"testing"
)

func wrapped(code syscall.Errno) error {
	return fmt.Errorf("save: %w", &os.PathError{Op: "write", Path: "file", Err: code})
}

func TestRecognizesTheCodesOfEachSystem(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name           string
		condition      condition
		recognize      func(error) bool
		posix, windows syscall.Errno
	}{
		{"full disk", diskFull, DiskFull, syscall.ENOSPC, 112},
		{"full disk, by handle", diskFull, DiskFull, syscall.ENOSPC, 39},
		{"exhausted quota", diskFull, DiskFull, syscall.EDQUOT, 1295},
		{"read-only disk", readOnlyDisk, ReadOnlyDisk, syscall.EROFS, 19},
		{"port in use", addressInUse, AddressInUse, syscall.EADDRINUSE, 10048},
		{"reserved port", addressInUse, AddressInUse, syscall.EADDRINUSE, 10013},
		{"foreign address", addressUnavailable, AddressUnavailable, syscall.EADDRNOTAVAIL, 10049},
		{"refused connection", connectionRefused, ConnectionRefused, syscall.ECONNREFUSED, 10061},
		{"aborted connection", connectionAborted, ConnectionAborted, syscall.ECONNABORTED, 10053},
		{"too many files", tooManyFiles, TooManyFiles, syscall.EMFILE, 10024},
	}
	for _, test := range tests {
		if !test.recognize(wrapped(test.posix)) {
			t.Errorf("%s: %v is not recognized", test.name, test.posix)
		}
		if !test.condition.matches(wrapped(test.windows), "windows") {
			t.Errorf("%s: code %d is not recognized on Windows", test.name, test.windows)
		}
		if runtime.GOOS != "windows" && test.recognize(wrapped(test.windows)) {
			t.Errorf("%s: Windows's code %d is recognized on %s", test.name, test.windows, runtime.GOOS)
		}
		if test.recognize(nil) || test.recognize(wrapped(syscall.EIO)) {
			t.Errorf("%s: an unrelated result is recognized", test.name)
		}
	}
}

func TestRecognizesARealPortInUse(t *testing.T) {
	t.Parallel()
	first, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer first.Close()
	second, err := net.Listen("tcp", first.Addr().String())
	if err == nil {
		second.Close()
	}
	if !AddressInUse(err) {
		t.Errorf("listening twice returned %v, which is not recognized", err)
	}
}
