package httpapi

import (
	"net/http"
	"strings"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/store/validate"
)

// A token is sent as a bearer token, or as the password of Basic authentication. A 401 challenges only for the
// former, because a browser would store a password and add it to the requests of other pages.

var (
	errNoToken  = validate.Errorf(client.ErrUnauthorized, "a token is required; send Authorization: Bearer TOKEN")
	errBadToken = validate.Errorf(client.ErrUnauthorized,
		"invalid token; send the cluster token or a client token as Authorization: Bearer TOKEN, or as the Basic password")
	errBadUser = validate.Errorf(client.ErrUnauthorized,
		`the user name does not belong to this token; use "default", or the name of a client token`)
)

// authorize returns the permissions of the token in an Authorization header. It fails if a required token is missing or unknown.
func (s *Server) authorize(to *route, authorization string) (*auth.Grant, error) {
	if s.accepts == nil || to.public {
		return auth.Anonymous, nil
	}
	user, token := credentials(authorization)
	found := auth.Authenticate(s.accepts, s.clients, token)
	switch {
	case found == nil && authorization == "":
		return nil, errNoToken
	case found == nil:
		return nil, errBadToken
	case user == "" || found.AcceptsUser(user):
		return found, nil
	case to.prefix == profilePrefix: // Profiles accept any user name.
		return found, nil
	case s.accepts(""): // Tokens are optional, and the credentials may be meant for a proxy.
		return auth.Anonymous, nil
	}
	return nil, errBadUser
}

// credentials returns the user name and token in an Authorization header. Either is "" if it has none.
func credentials(authorization string) (user, token string) {
	scheme, token, _ := strings.Cut(authorization, " ")
	token = strings.TrimLeft(token, " ")
	if strings.EqualFold(scheme, "Bearer") {
		return "", token
	}
	oneSpace := http.Request{Header: http.Header{"Authorization": {scheme + " " + token}}} // BasicAuth allows no more.
	user, token, _ = oneSpace.BasicAuth()
	return user, token
}
