package slowdisk

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const (
	capacity    = 8 << 30 // Only the blocks that have been written take memory.
	backingName = "disk"
)

// Volume is a mounted volume. It is not safe for concurrent use.
type Volume struct {
	dir      string
	limits   Limits
	server   *exec.Cmd
	requests io.WriteCloser
	replies  *json.Decoder
	device   string // the loop device, once it is attached
	mounted  bool
}

// Mount creates dir, and mounts a volume there with a copy of the directory source. The volume has no delays yet, and
// none of it is in the page cache. The command server must call Serve with the argument that Mount appends.
func Mount(ctx context.Context, server *exec.Cmd, dir, source string) (*Volume, error) {
	v := &Volume{dir: dir, server: server}
	backing := dir + "-backing"
	if err := errors.Join(os.Mkdir(dir, 0o700), os.Mkdir(backing, 0o700)); err != nil {
		return nil, err
	}
	if err := v.startServer(backing); err != nil {
		return nil, fmt.Errorf("start the volume's server: %w", err)
	}
	if err := v.create(ctx, filepath.Join(backing, backingName), source); err != nil {
		return nil, errors.Join(err, v.Close())
	}
	return v, nil
}

func (v *Volume) startServer(backing string) (err error) {
	v.server.Args = append(v.server.Args, backing)
	v.requests, err = v.server.StdinPipe()
	if err != nil {
		return err
	}
	replies, err := v.server.StdoutPipe()
	if err != nil {
		return err
	}
	v.replies = json.NewDecoder(replies)
	return v.server.Start()
}

func (v *Volume) create(ctx context.Context, file, source string) (err error) {
	if _, err := v.Counters(); err != nil { // The server answers once the file exists.
		return err
	}
	v.device, err = run("losetup", "--find", "--show", "--direct-io=on", file)
	if err != nil {
		return err
	}
	if _, err := run("mkfs.ext4", "-q", "-E", "nodiscard,assume_storage_prezeroed=1", v.device); err != nil {
		return err
	}
	if err := v.mount(); err != nil {
		return err
	}
	if out, err := exec.CommandContext(ctx, "cp", "-a", source+"/.", v.dir).CombinedOutput(); err != nil {
		return fmt.Errorf("copy %s: %w: %s", source, err, out)
	}
	if err := v.unmount(); err != nil { // This empties the page cache.
		return err
	}
	return v.mount()
}

// mount turns barriers off, because a cloud's volume has no volatile cache to flush.
func (v *Volume) mount() error {
	_, err := run("mount", "-o", "nobarrier", v.device, v.dir)
	v.mounted = err == nil
	return err
}

func (v *Volume) unmount() error {
	_, err := run("umount", v.dir)
	v.mounted = err != nil
	return err
}

// Limit sets the speed of all further operations.
func (v *Volume) Limit(limits Limits) error {
	v.limits = limits
	_, err := v.Counters()
	return err
}

// Counters returns the work since the volume was created.
func (v *Volume) Counters() (counters Counters, _ error) {
	if err := json.NewEncoder(v.requests).Encode(v.limits); err != nil {
		return counters, fmt.Errorf("write to the volume's server: %w", err)
	}
	if err := v.replies.Decode(&counters); err != nil {
		return counters, fmt.Errorf("read from the volume's server: %w", err)
	}
	return counters, nil
}

// Close discards the volume, and waits for its server. The processes that use the volume must have exited.
func (v *Volume) Close() (err error) {
	if v.mounted {
		err = errors.Join(v.Limit(Limits{}), v.unmount())
	}
	if v.device != "" {
		_, detachErr := run("losetup", "--detach", v.device)
		err = errors.Join(err, detachErr)
	}
	return errors.Join(err, v.requests.Close(), v.server.Wait())
}

// run returns the output of a program. It cannot be cancelled, because that could leave a device attached.
func run(program string, args ...string) (string, error) {
	var complaint strings.Builder
	cmd := exec.Command(program, args...)
	cmd.Stderr = &complaint
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", program, err, &complaint)
	}
	return strings.TrimSpace(string(out)), nil
}
