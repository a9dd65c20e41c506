// Package process adapts a node to the process that it runs in. It reports resource use and limits, and tunes the
// garbage collector.
package process
