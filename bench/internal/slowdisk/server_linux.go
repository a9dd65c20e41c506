package slowdisk

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// Serve is the main function of a volume's server. It mounts the backing file in dir. Then it answers
// each Limits on standard input with its Counters, until that input ends.
func Serve(dir string) error {
	data, err := syscall.Mmap(-1, 0, capacity, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_PRIVATE|syscall.MAP_ANON|syscall.MAP_NORESERVE)
	if err != nil {
		return fmt.Errorf("reserve memory: %w", err)
	}
	file := &backingFile{data: data}
	root := new(fs.Inode)
	_, err = fs.Mount(dir, root, &fs.Options{
		AttrTimeout: new(time.Hour),
		MountOptions: fuse.MountOptions{
			DirectMountStrict: true, AllowOther: true, DisableXAttrs: true, DisableSplice: true,
			MaxBackground: 256, MaxWrite: 256 << 10, ExtraCapabilities: fuse.CAP_ASYNC_DIO,
		},
		OnAdd: func(ctx context.Context) {
			root.AddChild(backingName, root.NewPersistentInode(ctx, file, fs.StableAttr{}), false)
		},
	})
	if err != nil {
		return fmt.Errorf("mount FUSE: %w", err)
	}
	err = answer(&file.throttle)
	// Forcing fails any remaining I/O, which would otherwise wait for this process while it exits.
	return errors.Join(err, syscall.Unmount(dir, syscall.MNT_FORCE|syscall.MNT_DETACH))
}

func answer(t *throttle) error {
	requests := json.NewDecoder(os.Stdin)
	replies := json.NewEncoder(os.Stdout)
	for {
		var limits Limits
		if err := requests.Decode(&limits); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err := replies.Encode(t.update(limits)); err != nil {
			return err
		}
	}
}

// backingFile holds the blocks of a loop device.
type backingFile struct {
	fs.Inode
	throttle throttle
	data     []byte
}

func (f *backingFile) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	out.Mode = 0o600
	out.Size = uint64(len(f.data))
	return 0
}

func (*backingFile) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, 0, 0
}

func (*backingFile) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno { return 0 }

func (f *backingFile) Read(_ context.Context, _ fs.FileHandle, to []byte, at int64) (fuse.ReadResult, syscall.Errno) {
	f.wait(Counters{Reads: 1, BytesRead: float64(len(to))})
	return fuse.ReadResultData(f.data[at:min(int(at)+len(to), len(f.data))]), 0
}

func (f *backingFile) Write(_ context.Context, _ fs.FileHandle, from []byte, at int64) (uint32, syscall.Errno) {
	f.wait(Counters{Writes: 1, BytesWritten: float64(len(from))})
	return uint32(copy(f.data[at:], from)), 0
}

// wait sleeps in the kernel, because Go's timers would round the delay up.
func (f *backingFile) wait(work Counters) {
	delay := f.throttle.admit(time.Now(), work)
	left := syscall.NsecToTimespec(delay.Nanoseconds())
	for interrupted := delay > 0; interrupted; {
		interrupted = errors.Is(syscall.Nanosleep(&left, &left), syscall.EINTR)
	}
}
