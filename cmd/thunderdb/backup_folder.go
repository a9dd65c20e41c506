package main

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/backup"
)

// backupFolder is the folder of one backup, which the user has given in place of the target that contains it.
type backupFolder struct {
	target  string
	name    string // It is the backup's name. If that is lost, it lacks the microseconds, which the manifest does not keep.
	renamed bool   // The folder has another name, so its target does not list it.
}

// backupFile matches the name of a file in a backup's folder, at the end of a path.
var backupFile = regexp.MustCompile(`(^|[/\\])(manifest\.json|\d{6}\.ndjson\.zst)$`)

// findBackupFolder reports whether a location is the folder of a backup, or a file in it. listErr is the error
// from listing the location's backups.
func findBackupFolder(ctx context.Context, location string, listErr error) (backupFolder, bool) {
	if backupFile.MatchString(location) {
		location, _ = splitLocation(location)
	} else if listErr != nil { // Do not wait again for a target that fails.
		return backupFolder{}, false
	}
	at, err := backup.Open(location)
	if err != nil {
		return backupFolder{}, false
	}
	var manifest backup.Manifest
	text, err := at.Get(ctx, "manifest.json")
	if err != nil {
		return backupFolder{}, false
	}
	intact := json.Unmarshal(text, &manifest) == nil && !manifest.Began.IsZero()
	target, name := splitLocation(location)
	if backupName.MatchString(name) {
		return backupFolder{target: target, name: name}, true
	}
	if realTarget, realName := splitLocation(resolveLocation(location)); backupName.MatchString(realName) {
		return backupFolder{target: realTarget, name: realName}, true
	}
	return backupFolder{target: target, name: manifest.Began.UTC().Format("20060102T150405.000000Z"), renamed: true}, intact
}

// splitLocation returns the parent and the last element of a path or an S3 location. A bucket is its own parent.
func splitLocation(location string) (parent, name string) {
	if path, isS3 := strings.CutPrefix(location, "s3://"); isS3 {
		path = strings.TrimRight(path, "/")
		if slash := strings.LastIndexByte(path, '/'); slash >= 0 {
			return "s3://" + path[:slash], path[slash+1:]
		}
		return "s3://" + path, ""
	}
	return filepath.Join(location, ".."), filepath.Base(location)
}

// resolveLocation returns the absolute path of a folder such as "." or a symbolic link, or else location.
func resolveLocation(location string) string {
	absolute, _ := filepath.Abs(location) // After an error, the next call fails too.
	if resolved, err := filepath.EvalSymlinks(absolute); err == nil {
		return resolved
	}
	return location
}

// advice explains the mistake, and shows the command for the folder's target, with these flags added.
func (f backupFolder) advice(cmd *cobra.Command, location string, flags map[string]string) string {
	step := "Run"
	if f.renamed {
		step = fmt.Sprintf("The folder has lost its name. If a later backup builds on it, restore the name that is in that backup's manifest.json. "+
			"Otherwise move the files to a folder named %s in %s, and run", f.name, f.target)
	}
	return fmt.Sprintf("%s belongs to one backup, but %s takes the directory that contains the backups. %s:%s",
		location, cmd.Name(), step, retype(cmd, f.target, flags))
}
