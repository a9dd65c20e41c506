package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/pflag"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/server"
)

const (
	diskScheme    = "disk:"
	defaultDir    = "thunderdb-data"
	dataDirAdvice = "to keep the node's data in a directory, use --data-dir DIR (short for --store disk:DIR)"
)

// chooseStore returns the URL of the store that --store or --data-dir selects, or "". They are two forms of
// one setting, so either flag takes precedence over the other's environment variable.
func chooseStore(f *pflag.FlagSet) (string, error) {
	store := f.Lookup("store")
	dataDir := f.Lookup("data-dir")
	url := store.Value.String()
	dir := dataDir.Value.String()
	switch {
	case !dataDir.Changed, originOf(store) > originOf(dataDir):
		return url, nil
	case dir == "":
		return "", errors.New("--data-dir is empty")
	case strings.HasPrefix(dir, diskScheme), strings.Contains(dir, "://"):
		return "", fmt.Errorf("%s takes a directory; give the URL of a store to --store", settingName(dataDir))
	case originOf(store) == originOf(dataDir) && !isDiskStoreIn(url, dir):
		return "", fmt.Errorf("%s and %s select different stores; remove one of them", settingName(dataDir), settingName(store))
	}
	if info, err := os.Stat(dir); err == nil && !info.IsDir() {
		return "", fmt.Errorf("%s %s is not a directory; to import a file, use --data FILE", settingName(dataDir), dir)
	}
	return diskScheme + dir, nil
}

// useDefaultStore selects the store of a node that was given none. An eviction policy selects memory.
func useDefaultStore(s *server.Store) {
	policy, _ := evict.ParsePolicy(s.Eviction) // Config.Validate reports an invalid one.
	if policy != evict.None {
		s.URL = "memory"
		return
	}
	s.URL = diskScheme + defaultDir
	s.Shared = true
}

func isDiskStoreIn(url, dir string) bool {
	path, isDisk := strings.CutPrefix(url, diskScheme)
	return isDisk && filepath.Clean(path) == filepath.Clean(dir)
}

// checkDataFile rejects a --data that may be meant as the data directory.
func checkDataFile(data *pflag.Flag) error {
	path := data.Value.String()
	if path == "" {
		return nil
	}
	info, err := os.Stat(path)
	if err != nil {
		return fmt.Errorf("%s takes a file to import: %w; %s", settingName(data), err, dataDirAdvice)
	}
	if info.IsDir() {
		return fmt.Errorf("%s takes a file to import, but %s is a directory; %s", settingName(data), path, dataDirAdvice)
	}
	return nil
}
