package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"syscall"
)

// dir is a Target in a local directory. The first Put creates the directory but not its parents, so that backups
// fail instead of going to the wrong disk if a volume is not mounted.
type dir string

// List implements Target.
func (d dir) List(ctx context.Context) ([]string, error) {
	names, err := d.list(ctx, "")
	if errors.Is(err, fs.ErrNotExist) { // created by the first backup
		return nil, nil
	}
	return names, cmp.Or(ctx.Err(), err)
}

// list returns the files below folder. It follows symbolic links only for the target and for
// backup folders, so it cannot loop. Unrelated directories that cannot be read, such as
// lost+found, are skipped.
func (d dir) list(ctx context.Context, folder string) (names []string, err error) {
	entries, err := os.ReadDir(d.path(folder))
	if err := cmp.Or(ctx.Err(), err); err != nil {
		return nil, err
	}
	for _, e := range entries {
		name := path.Join(folder, e.Name())
		_, isBackup := parseName(name)
		descend := e.IsDir() || (isBackup && d.isLink(name))
		if !descend {
			names = append(names, name)
			continue
		}
		below, err := d.list(ctx, name)
		if err != nil && isBackup {
			// Do not hide the backup: reading its manifest reports the cause.
			below = []string{name + "/" + manifestName}
		}
		names = append(names, below...)
	}
	return names, nil
}

var (
	_ sizer  = dir("")
	_ cloner = dir("")
)

// sizes implements sizer.
func (d dir) sizes(ctx context.Context, folder string) (map[string]int64, error) {
	entries, err := os.ReadDir(d.path(folder))
	if err != nil {
		return nil, err
	}
	sizes := make(map[string]int64, len(entries))
	for _, e := range entries {
		info, err := os.Stat(d.path(path.Join(folder, e.Name()))) // Like Get, it follows links.
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := cmp.Or(ctx.Err(), err); err != nil {
			return nil, err
		}
		sizes[e.Name()] = info.Size()
	}
	return sizes, nil
}

// clone implements cloner with a hard link. The next Put in its folder makes that durable.
func (d dir) clone(ctx context.Context, from, to string) error {
	if err := d.prepare(ctx, path.Dir(to)); err != nil {
		return err
	}
	if !d.sameOwner(from, path.Dir(to)) {
		return errors.New("a hard link would keep another owner")
	}
	return os.Link(d.path(from), d.path(to))
}

func (d dir) isLink(name string) bool {
	_, err := os.Readlink(d.path(name))
	return err == nil
}

// Get implements Target.
func (d dir) Get(_ context.Context, name string) ([]byte, error) { return os.ReadFile(d.path(name)) }

func (d dir) path(name string) string { return filepath.Join(string(d), filepath.FromSlash(name)) }

// Put implements Target.
func (d dir) Put(ctx context.Context, name string, data []byte) error {
	folder := path.Dir(filepath.ToSlash(name))
	if err := d.prepare(ctx, folder); err != nil {
		return err
	}
	f, err := os.CreateTemp(d.path(folder), ".unfinished-")
	if err != nil {
		return err
	}
	d.inheritOwner(ctx, path.Join(folder, filepath.Base(f.Name())), f)
	_, err = f.Write(data)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(f.Name(), d.path(name))
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return errors.Join(syncDir(d.path(folder)), syncDir(d.path("")))
}

// prepare creates the target and a folder in it, if they are missing.
func (d dir) prepare(ctx context.Context, folder string) error {
	if os.Geteuid() == rootUser {
		creatingAsRoot.Lock()
		defer creatingAsRoot.Unlock()
	}
	if err := cmp.Or(ctx.Err(), d.create(ctx)); err != nil {
		return err
	}
	return d.createFolder(ctx, folder)
}

// createFolder creates a folder in the target, and its parents, if they are missing.
func (d dir) createFolder(ctx context.Context, folder string) error {
	parent := path.Dir(folder)
	if parent == folder {
		return nil
	}
	if err := d.createFolder(ctx, parent); err != nil {
		return err
	}
	switch err := os.Mkdir(d.path(folder), 0o700); {
	case errors.Is(err, fs.ErrExist):
		return nil
	case err != nil:
		return err
	}
	f, err := os.Open(d.path(folder) + string(filepath.Separator)) // With the separator, only a directory can be opened.
	if err != nil {
		return err
	}
	d.inheritOwner(ctx, folder, f)
	return f.Close()
}

// create creates the target directory if it is missing, but not its parents.
func (d dir) create(ctx context.Context) error {
	root := d.path("")
	if _, err := os.Stat(root); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if d.isLink("") {
		return fmt.Errorf("%s is a symbolic link to a directory that does not exist", root)
	}
	parent := dir(filepath.Dir(root))
	var err error
	if parent.isShared() {
		err = os.Mkdir(root, 0o700)
	} else {
		err = parent.createFolder(ctx, filepath.Base(root))
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := syncDir(string(parent)); !errors.Is(err, fs.ErrPermission) { // the parent may be write-only
		return err
	}
	return nil
}

// syncDir makes a directory's entries durable. It does nothing on Windows and on file systems
// that cannot sync directories, such as some SMB and FUSE mounts.
func syncDir(path string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	if err = f.Sync(); errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		err = nil
	}
	return errors.Join(err, f.Close())
}

// Remove implements Target.
func (d dir) Remove(_ context.Context, name string) error { return os.RemoveAll(d.path(name)) }
