package schema

import (
	"encoding/json"
	"errors"
	"net/url"
	"strings"
)

// A url.URL is stored as a string, because encoding/json would drop its credentials. So is a url.Userinfo, which occurs
// on its own in a type that embeds url.URL or is defined by it.

// errInvalidURL replaces the errors of url.Parse, which quote the password.
var errInvalidURL = errors.New("the URL is invalid; use one that url.Parse accepts")

func encodeURL(source any) ([]byte, error) {
	if user, ok := source.(*url.Userinfo); ok {
		return Marshal(user.String())
	}
	text := source.(*url.URL).String()
	if _, err := url.Parse(text); err != nil {
		return nil, errInvalidURL
	}
	return Marshal(text)
}

func decodeURL(data []byte, target any) error {
	var text string
	if err := json.Unmarshal(data, &text); err != nil {
		return err
	}
	if user, ok := target.(*url.Userinfo); ok {
		parsed, err := url.Parse("//" + text + "@host")
		if err != nil || strings.ContainsAny(text, "/?#") {
			return errInvalidURL
		}
		*user = *parsed.User
	} else if target.(*url.URL).UnmarshalBinary([]byte(text)) != nil {
		return errInvalidURL
	}
	return nil
}
