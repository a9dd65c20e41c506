//go:build !unix

package process

// terminalLinks finds no terminal to watch. On Windows, closing the console arrives as SIGTERM.
func terminalLinks() int { return 0 }
