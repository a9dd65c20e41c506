package server

import "github.com/thunderdb/thunderdb/service"

// overloadMetrics describes the requests that a node could not start at once.
func overloadMetrics(s *service.Service) *metrics {
	return &metrics{[]metric{
		gauge("thunderdb_overloaded", "1 while this node cannot keep up with its clients' requests, else 0."),
		gauge("thunderdb_admission_queued_requests", "Requests that wait to be admitted."),
		counter("thunderdb_admission_delayed_total", "Requests that had to wait to be admitted."),
		counter("thunderdb_admission_wait_seconds_total", "Time that requests have waited to be admitted."),
		counter("thunderdb_admission_refused_total", "Requests that were refused because of overload."),
		counter("thunderdb_admission_abandoned_total", "Queued requests that were dropped because their clients had disconnected."),
	}, func() ([]float64, error) {
		gate := s.Gate.Stats()
		return []float64{
			oneIf(s.Top.Overload() != nil), float64(gate.Waiting), float64(gate.Delayed), gate.Waited.Seconds(),
			float64(gate.Refused + s.Top.TurnedAway.Load()), float64(gate.Abandoned),
		}, nil
	}}
}
