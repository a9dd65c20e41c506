//go:build !linux

package e2e

import (
	"context"
	"errors"
	"net"
)

// dial fails, because only Linux has network namespaces.
func (*host) dial(context.Context, string, string) (net.Conn, error) {
	return nil, errors.ErrUnsupported
}
