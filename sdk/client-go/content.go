package client

import (
	"encoding/json"
	"fmt"
)

// Content is the content of a message. Convert that of an event with Content(event.Message.Content).
type Content []byte

// Text returns the content as a string.
func (c Content) Text() string { return string(c) }

// JSON parses the content into target, as [json.Unmarshal] does.
func (c Content) JSON(target any) error { return json.Unmarshal(c, target) }

// encode returns the bytes and the content type, in the same way as `send` in an agent.
func encode(content any) ([]byte, string, error) {
	switch value := content.(type) {
	case string:
		return []byte(value), "text/plain", nil
	case []byte:
		return value, "application/octet-stream", nil
	case Content:
		return value, "application/octet-stream", nil
	}
	encoded, err := json.Marshal(content)
	if err != nil {
		return nil, "", fmt.Errorf("the content can't be sent as JSON: %w", err)
	}
	return encoded, "application/json", nil
}
