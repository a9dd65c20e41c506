//go:build !unix

package hangup

// terminalLinks finds no terminal to watch. On Windows, closing the console arrives as SIGTERM.
func terminalLinks() int { return 0 }
