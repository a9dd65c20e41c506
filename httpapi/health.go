package httpapi

import "net/http"

// live serves GET /livez, which always succeeds.
func (s *Server) live(w http.ResponseWriter, _ *http.Request) error {
	return s.writeProbe(w, nil)
}

// ready serves GET /readyz. It returns 200 if clients should use this node, and otherwise 503 with the reason.
// With ?r=1, other nodes need not be reachable, which suits clients that read from one replica.
func (s *Server) ready(w http.ResponseWriter, r *http.Request) error {
	err := s.node.Ready()
	if err == nil && r.URL.Query().Get("r") != "1" {
		err = s.node.Reaches()
	}
	return s.writeProbe(w, err)
}

// started serves GET /startupz. It returns 200 once the node has joined and received its data, and otherwise 503
// with the reason.
func (s *Server) started(w http.ResponseWriter, _ *http.Request) error {
	return s.writeProbe(w, s.node.Started())
}

func (s *Server) writeProbe(w http.ResponseWriter, err error) error {
	if err == nil {
		w.Header()["Content-Type"] = valueText
		s.write(w, []byte("ok\n"))
	}
	return err
}
