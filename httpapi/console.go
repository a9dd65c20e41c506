package httpapi

import "net/http"

// showConsole serves GET / and GET /console/{file}. These static files need no token, because the page fetches
// its data from the other routes with the user's token.
func (s *Server) showConsole(w http.ResponseWriter, r *http.Request) error {
	s.console.ServeHTTP(w, r)
	return nil
}
