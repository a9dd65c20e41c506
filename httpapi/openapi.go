package httpapi

import (
	_ "embed"
	"net/http"
)

// openAPI is the OpenAPI specification of the HTTP API.
//
//go:embed openapi.yaml
var openAPI []byte

// describe serves GET /v1/openapi.yaml.
func (s *Server) describe(w http.ResponseWriter, _ *http.Request) error {
	return s.writeAs(w, []string{"application/yaml"}, openAPI)
}
