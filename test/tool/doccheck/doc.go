// Package doccheck has only tests. They check that the documentation's links resolve, also in a release
// archive, and that the messages, paths and figures it quotes match their sources.
package doccheck
