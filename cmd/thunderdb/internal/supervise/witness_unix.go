//go:build unix

package supervise

import (
	"encoding/json"
	"os"
	"os/signal"
	"syscall"
)

// witness copies the caller's orders to the supervisor, and adds the signals that it gets itself. So the command starts only
// when the witness is ready, and a witness that is slow to report a signal also delays the order to pass it on.
func witness([]string) error {
	signals := make(chan os.Signal, signalBuffer)
	signal.Notify(signals, passedSignals...)
	orders := receive[order](os.Stdin)
	out := json.NewEncoder(os.Stdout)
	for next, isOpen := <-orders; isOpen; {
		if err := out.Encode(next); err != nil {
			return err
		}
		select {
		case next, isOpen = <-orders:
		case sig := <-signals:
			next = order{Witnessed: sig.(syscall.Signal)}
		}
	}
	return nil
}
