//go:build !linux

package main

import "io"

type mapping = io.Closer

func mapFile(fileVersion) (mapping, error) { return nil, errNeedsLinux }

func dropFile(fileVersion) error { return errNeedsLinux }

func pageOut(int, []fileVersion) error { return errNeedsLinux }
