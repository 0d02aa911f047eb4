package client

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
)

// Content is the content of a message. Convert that of an event with Content(event.Message.Content).
type Content []byte

// Text returns the content as a string.
func (c Content) Text() string { return string(c) }

// JSON parses the content into target, as [json.Unmarshal] does.
func (c Content) JSON(target any) error { return json.Unmarshal(c, target) }

// encode returns the bytes and the content type, or refuses a value of which a part would be lost.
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
	if err == nil && hasTraceOfLoss(encoded) {
		err = findLoss(reflect.ValueOf(content), 0)
	}
	if err != nil {
		return nil, "", fmt.Errorf("the content can't be sent as JSON (%w): %w", Code("INVALID_CONTENT"), err)
	}
	return encoded, "application/json", nil
}

// hasTraceOfLoss looks for the traces that each loss leaves, so that most contents need no second walk.
// The replacement character is escaped only in a build with GOEXPERIMENT=nojsonv2.
func hasTraceOfLoss(encoded []byte) bool {
	return bytes.Contains(encoded, []byte("{}")) ||
		bytes.Contains(encoded, []byte("\ufffd")) ||
		bytes.Contains(encoded, []byte(`\ufffd`))
}

// depthMax ends the walk in a cycle through fields that JSON leaves out. It is the depth that [json.Unmarshal] takes.
const depthMax = 10000

// findLoss returns an error for a part of the value that [json.Marshal] empties or changes without an error.
func findLoss(value reflect.Value, depth int) error {
	if !value.IsValid() || depth > depthMax || needsNoCheck(value) {
		return nil
	}
	var parts []reflect.Value
	switch value.Kind() {
	case reflect.String:
		if !utf8.ValidString(value.String()) {
			return fmt.Errorf("a %s is not valid UTF-8; use []byte", value.Type())
		}
	case reflect.Pointer, reflect.Interface:
		parts = append(parts, value.Elem())
	case reflect.Slice, reflect.Array:
		if value.Type().Elem().Kind() == reflect.Uint8 {
			return nil
		}
		for i := range value.Len() {
			parts = append(parts, value.Index(i))
		}
	case reflect.Map:
		for key, item := range value.Seq2() {
			parts = append(parts, key, item)
		}
	case reflect.Struct:
		var hasExported bool
		parts, hasExported = fieldsOf(value)
		if _, isProto := pointerTo(value).(proto.Message); !hasExported && !isProto && !value.IsZero() {
			return fmt.Errorf("%s has no exported fields and would become {}; send its data, or define MarshalJSON", value.Type())
		}
	}
	for _, part := range parts {
		if err := findLoss(part, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// needsNoCheck is true for a value that encodes itself, and for a lock or the like, which has no data.
func needsNoCheck(value reflect.Value) bool {
	if !value.CanInterface() {
		return false
	}
	if value.Type().PkgPath() == "sync" && value.Type() != reflect.TypeFor[sync.Map]() {
		return true
	}
	switch pointerTo(value).(type) {
	case json.Marshaler, encoding.TextMarshaler:
		return true
	}
	return false
}

// pointerTo returns the value with the methods that [json.Marshal] sees: those of its pointer only if it has an address.
func pointerTo(value reflect.Value) any {
	if value.CanAddr() && value.Kind() != reflect.Pointer && value.Kind() != reflect.Interface {
		value = value.Addr()
	}
	if !value.CanInterface() {
		return nil
	}
	return value.Interface()
}

// fieldsOf returns the fields that JSON has, and whether the struct exports any field.
func fieldsOf(value reflect.Value) (fields []reflect.Value, hasExported bool) {
	for _, field := range reflect.VisibleFields(value.Type()) {
		// The fields of an embedded struct follow by themselves, unless its tag gives it a name.
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if !field.IsExported() || field.Anonymous && isStruct(field.Type) && name == "" {
			continue
		}
		hasExported = true
		if part, err := value.FieldByIndexErr(field.Index); err == nil && !isLeftOut(value.Type(), field.Index) {
			fields = append(fields, part)
		}
	}
	return fields, hasExported
}

func isStruct(t reflect.Type) bool {
	return t.Kind() == reflect.Struct || t.Kind() == reflect.Pointer && t.Elem().Kind() == reflect.Struct
}

// isLeftOut is true if the field, or a struct that embeds it, has the tag "-".
func isLeftOut(t reflect.Type, index []int) bool {
	for i := range index {
		if t.FieldByIndex(index[:i+1]).Tag.Get("json") == "-" {
			return true
		}
	}
	return false
}
