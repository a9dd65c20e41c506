package feature

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"
)

// This file turns what identifies a build, such as a commit, into a version number.

// CurrentRelease is the version of this source tree. It ends in -dev between releases.
const CurrentRelease = "0.16.0-dev"

// numbers has the releases whose binaries report a commit or a development version instead of their number.
var numbers = map[string]string{
	"87364f8abee5": "0.1.0",
	"5c5d0bd67750": "0.2.0",
	"85f0f7e6ffc3": "0.3.0",
	"1fd83381326e": "0.4.0",
	"d0a25a59610a": "0.5.0",
	"cd2f5df30b03": "0.6.0",

	"0.7.0-dev+0d888a38bef5":  "0.7.0",
	"0.8.0-dev+b3f4f7350463":  "0.8.0",
	"0.9.0-dev+43812518bfec":  "0.9.0",
	"0.10.0-dev+3db7558f4557": "0.10.0",
	"0.11.0-dev+ebadad3487eb": "0.11.0",
	"0.12.0-dev+ea7a29c21741": "0.12.0",
	"0.13.0-dev+03c381434645": "0.13.0",
	"0.14.0-dev+b0438e3fa7de": "0.14.0",
	"0.15.0-dev+b5460e4593a2": "0.15.0",
}

var (
	// untagged matches a Go pseudo-version, or the commit or digest that .ci/version prints.
	untagged = regexp.MustCompile(`^(?:v.*[-.][0-9]{14}-)?((?:source-)?[0-9a-f]{12})(\+dirty)?$`)
	// generated matches the versions that ReleaseOfBuild makes from CurrentRelease.
	generated = regexp.MustCompile(`^0\.[0-9]+\.[0-9]+(-dev|\+)`)
	// placeholder matches what Go reports without version control, and for a module that is replaced by a directory.
	placeholder = regexp.MustCompile(`^(|\(devel\)|v0\.0\.0|v0\.0\.0-00010101000000-0{12})$`)
)

// ReleaseOfBuild returns the version of a build of this source tree. If id names a commit, that is appended to [CurrentRelease], as
// in 0.16.0-dev+0123456789ab. A tag, or any other name that was chosen for the build, is returned unchanged.
func ReleaseOfBuild(id string) string {
	if placeholder.MatchString(id) {
		return CurrentRelease
	}
	commit, dirty := commitOf(id)
	switch {
	case commit == "":
		return id
	case dirty:
		return CurrentRelease + "+" + commit + ".dirty"
	}
	return CurrentRelease + "+" + commit
}

// ReleaseOfMember returns the version to show for the one that a node reports. That is the number of the release if the build
// is one, and the commit if the node reports nothing else.
func ReleaseOfMember(reported string) string {
	commit, dirty := commitOf(reported)
	switch {
	case commit == "":
		return cmp.Or(numbers[reported], reported)
	case dirty:
		return commit + "+dirty"
	}
	return cmp.Or(numbers[commit], commit)
}

// ReleasesBehind returns how many releases the version that a node reports is older than this build. It returns 0 for a
// later version, and for a name that was chosen for the build, which proves nothing.
func ReleasesBehind(reported string) int {
	if !generated.MatchString(reported) {
		return 0
	}
	return max(0, minorOf(CurrentRelease)-minorOf(reported))
}

// minorOf returns N for a version 0.N.x.
func minorOf(version string) int {
	minor, _ := strconv.Atoi(strings.Split(version, ".")[1]) // The callers pass only such versions.
	return minor
}

// commitOf returns "" unless id is that of an untagged build. dirty means that it has uncommitted changes.
func commitOf(id string) (commit string, dirty bool) {
	match := untagged.FindStringSubmatch(id)
	if match == nil {
		return "", false
	}
	return match[1], match[2] != ""
}
