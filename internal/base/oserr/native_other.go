//go:build !linux && !darwin

package oserr

var nativeUnreadable codes
