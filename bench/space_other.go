//go:build !linux

package main

import "errors"

func freeBytes(string) (float64, error) { return 0, errors.New("the trial needs Linux") }
