package httpapi

import (
	"net/url"
	"slices"
)

// A handler reads only the first value of a parameter, so a request that gives it another one is refused. Parameters
// that the handler does not read may have any values, because proxies and libraries add their own.

// mergedParams are the parameters whose handlers consider every value.
var mergedParams = []string{"separator", "consistency"}

// checkRepeats returns an error if one of a handler's parameters has two different values.
func checkRepeats(query url.Values, params []string) error {
	for _, name := range params {
		given := query[name]
		if len(given) < 2 || slices.Contains(mergedParams, name) {
			continue
		}
		if _, err := singleValue(name+" is given twice", given); err != nil {
			return err
		}
	}
	return nil
}
