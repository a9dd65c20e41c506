package added

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// These suffixes name the files of a store. Every directory in the volume is a store.
const (
	runLock    = ".lock"   // The container that runs the node locks it.
	claimLock  = ".claim"  // A container of the service `node` locks it, to keep `added` from running the node.
	engineLock = "/LOCK"   // The disk store locks it.
	tokenFile  = ".token"  // It has a salted hash of the claiming container's token.
	stopFile   = ".stop"   // It tells the claiming container to stop, and why.
	oneOffFile = ".oneoff" // The node came from `run`, so it does not count toward --scale.
)

// guardName is locked around each use of a claimLock, so that a test of it is not mistaken for a claim.
const guardName = ".guard"

var errInUse = errors.New("its store is in use by another container")

// store is a node's directory in the shared volume, and the files beside it.
type store struct{ dir, name string }

func listStores(dir string) (stores []store, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("list the stores: %w", err)
	}
	for _, entry := range entries {
		if entry.IsDir() {
			stores = append(stores, store{dir, entry.Name()})
		}
	}
	return stores, nil
}

func (s store) path(suffix string) string { return filepath.Join(s.dir, s.name+suffix) }

// read returns the content of a file, or "" if it is missing or unreadable.
func (s store) read(suffix string) string {
	content, _ := os.ReadFile(s.path(suffix))
	return string(content)
}

func (s store) write(suffix, content string) error {
	return os.WriteFile(s.path(suffix), []byte(content), 0o600)
}

// remove deletes the store. The empty lock files stay, because other containers may have them open.
func (s store) remove() error {
	for _, suffix := range []string{"", tokenFile, stopFile, oneOffFile} {
		if err := os.RemoveAll(s.path(suffix)); err != nil {
			return fmt.Errorf("delete the store of %s, which has left the cluster: %w", s.name, err)
		}
	}
	return nil
}

// claim reserves the node for this container until the result is closed, or returns errInUse.
func (s store) claim(ctx context.Context, token string) (io.Closer, error) {
	hash, err := newTokenHash(token)
	if err != nil {
		return nil, err
	}
	guard, err := awaitLock(ctx, filepath.Join(s.dir, guardName))
	if err != nil {
		return nil, err
	}
	defer guard.Close()
	claim, err := tryLock(s.path(claimLock))
	if err != nil {
		return nil, err
	}
	if err := os.RemoveAll(s.path(stopFile)); err != nil {
		return nil, errors.Join(err, claim.Close())
	}
	if err := s.write(tokenFile, hash); err != nil {
		return nil, errors.Join(err, claim.Close())
	}
	return claim, nil
}

// claimed reports whether a container is known to have claimed the node.
func (s store) claimed(ctx context.Context) bool {
	guard, err := awaitLock(ctx, filepath.Join(s.dir, guardName))
	if err != nil {
		return false
	}
	defer guard.Close()
	return isLocked(s.path(claimLock))
}

// lockUnclaimed takes the runLock, or returns errInUse if a container has claimed the node.
func (s store) lockUnclaimed(ctx context.Context) (io.Closer, error) {
	for !s.claimed(ctx) {
		lock, err := tryLock(s.path(runLock))
		if !errors.Is(err, errInUse) {
			return lock, err
		}
		// A one-off container holds this lock slightly longer than its claim.
		if !sleep.For(ctx, pollInterval) {
			return nil, ctx.Err()
		}
	}
	return nil, errInUse
}

// stopContainer asks the container that has claimed the node to stop, and waits until it has.
func (s store) stopContainer(ctx context.Context, reason string) error {
	if err := s.write(stopFile, reason); err != nil {
		return fmt.Errorf("stop its container: %w", err)
	}
	for s.claimed(ctx) && s.read(stopFile) != "" { // The next claim deletes the file.
		if !sleep.For(ctx, pollInterval) {
			return fmt.Errorf("stop its container: %w", ctx.Err())
		}
	}
	return nil
}

// tryLock locks a file until the result is closed or the process exits, or returns errInUse.
func tryLock(path string) (io.Closer, error) {
	lock, err := vfs.Default.Lock(path)
	if _, cannotOpen := errors.AsType[*fs.PathError](err); err != nil && !cannotOpen {
		return nil, fmt.Errorf("%w: %w", errInUse, err)
	}
	return lock, err
}

func awaitLock(ctx context.Context, path string) (io.Closer, error) {
	for {
		lock, err := tryLock(path)
		if !errors.Is(err, errInUse) {
			return lock, err
		}
		if !sleep.For(ctx, 10*time.Millisecond) {
			return nil, ctx.Err()
		}
	}
}

func isLocked(path string) bool {
	lock, err := tryLock(path)
	if err != nil {
		return errors.Is(err, errInUse)
	}
	_ = lock.Close() // Nothing was written.
	return false
}
