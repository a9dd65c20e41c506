// Package filelimit reports the process's limit on open files.

package process
