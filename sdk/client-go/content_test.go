package client

import (
	"bytes"
	"errors"
	"math"
	"math/big"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"
)

type hidden struct{ n int }

type base struct{ N int }

func TestRefusesContentThatWouldBeLost(t *testing.T) {
	var filled sync.Map
	filled.Store("a", 1)
	for i, content := range []any{
		hidden{1},
		&hidden{1},
		struct{ hidden }{hidden{1}},
		[]any{map[string]any{"a": struct{ B hidden }{hidden{1}}}},
		map[string]error{"error": errors.New("why")},
		bytes.NewBufferString("a"),
		strings.NewReader("a"),
		&filled,
		*big.NewInt(1),
		[]string{"\xff"},
		map[string]int{"\xff": 1},
		math.NaN(),
		make(chan int),
	} {
		if encoded, _, err := encode(content); !errors.Is(err, Code("INVALID_CONTENT")) {
			t.Errorf("content %d: got %s, %v", i, encoded, err)
		}
	}
}

func TestSendsContentThatIsWhole(t *testing.T) {
	locked, empty := new(sync.Mutex), &emptypb.Empty{}
	locked.Lock()
	once := new(sync.Once)
	once.Do(func() {})
	empty.ProtoReflect()
	for want, content := range map[string]any{
		`{"a":{}}`:               map[string]struct{}{"a": {}},
		`[{},{},{}]`:             []any{hidden{}, locked, empty},
		`"0001-01-01T00:00:00Z"`: time.Time{},
		`[1,2]`:                  []*big.Int{big.NewInt(1), big.NewInt(2)},
		`[3]`:                    []big.Int{*big.NewInt(3)},
		`["/w==",null]`:          []any{[]byte{255}, (*hidden)(nil)},
		`{"N":1}`: struct {
			base
			hidden
		}{base{1}, hidden{1}},
		`[{},{}]`: []any{struct{}{}, once},
		`{"at":"1970-01-01T00:00:00Z","n":1}`: struct {
			time.Time `json:"at"`
			*big.Int  `json:"n"`
		}{time.Unix(0, 0).UTC(), big.NewInt(1)},
		`{}`: struct {
			A hidden `json:"-"`
			B string `json:",omitempty"`
		}{A: hidden{1}},
	} {
		// The empty map makes encode walk the value.
		encoded, _, err := encode([]any{content, map[string]int{}})
		if err != nil || string(encoded) != "["+want+",{}]" {
			t.Errorf("got %s, %v, want %s", encoded, err, want)
		}
	}
}
