// Package doccheck has only tests. They check that the documentation's links resolve, and that the
// messages it quotes exist in the source.
package doccheck
