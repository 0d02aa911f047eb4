// Package caxton is the kit for agents in Go: messages, drafts and host calls of agent ABI v1 (docs/reference/agent-abi.md).
// An agent sets OnMessage in its init function. Its main function is empty and never runs.
package caxton

import (
	"encoding/binary"
	"unsafe"
)

// The host calls of the ABI. Agents can use the simpler functions below instead.

//go:wasmimport caxton send
//go:noescape
func HostSend(draft unsafe.Pointer, bytes uint32)

//go:wasmimport caxton ask64
//go:noescape
func HostAsk(draft unsafe.Pointer, bytes uint32, timeoutMs int64) int64

//go:wasmimport caxton reply
//go:noescape
func HostReply(draft unsafe.Pointer, bytes uint32)

//go:wasmimport caxton fail
//go:noescape
func HostFail(reason unsafe.Pointer, bytes uint32)

//go:wasmimport caxton refuse
//go:noescape
func HostRefuse(reason unsafe.Pointer, bytes uint32)

//go:wasmimport caxton state_get
//go:noescape
func HostStateGet(key unsafe.Pointer, keyBytes uint32, buffer unsafe.Pointer, bytes uint32) int32

//go:wasmimport caxton state_put
//go:noescape
func HostStatePut(key unsafe.Pointer, keyBytes uint32, value unsafe.Pointer, bytes uint32)

//go:wasmimport caxton state_delete
//go:noescape
func HostStateDelete(key unsafe.Pointer, keyBytes uint32)

//go:wasmimport caxton state_list
//go:noescape
func HostStateList(prefix unsafe.Pointer, prefixBytes uint32, buffer unsafe.Pointer, bytes uint32) int32

//go:wasmimport caxton emit
//go:noescape
func HostEmit(topic unsafe.Pointer, topicBytes uint32, content unsafe.Pointer, bytes uint32)

//go:wasmimport caxton timer_set64
//go:noescape
func HostTimerSet(id int64, delayMs int64, content unsafe.Pointer, bytes uint32)

//go:wasmimport caxton timer_cancel
func hostTimerCancel(id int64)

//go:wasmimport caxton log
//go:noescape
func HostLog(level int32, text unsafe.Pointer, bytes uint32)

//go:wasmimport caxton now
func hostNow() float64

//go:wasmimport caxton random
func hostRandom() float64

//go:wasmimport caxton config_get
//go:noescape
func HostConfigGet(key unsafe.Pointer, keyBytes uint32, buffer unsafe.Pointer, bytes uint32) int32

//go:wasmimport caxton flag_get
//go:noescape
func HostFlagGet(key unsafe.Pointer, keyBytes uint32) int32

//go:wasmimport caxton self
//go:noescape
func hostSelf(buffer unsafe.Pointer, bytes uint32) int32

//go:wasmimport caxton nearest
//go:noescape
func hostNearest(query unsafe.Pointer, dimensions uint32, matrix unsafe.Pointer, count, metric uint32, results unsafe.Pointer, k uint32) int32

// Flags of a message.
const (
	WantsReply uint16 = 1 << iota
	IsReply
	IsFailure
	IsTimer
	FromClient
)

// Codes of the most common performatives and content types. docs/reference/agent-abi.md has all codes.
const (
	Inform  byte = 0
	Request byte = 1
	Bytes   byte = 0
	JSON    byte = 1
	Text    byte = 2
	// Other is the code for all other names. An extension then has the name.
	Other byte = 255
)

// Tags of extensions.
const (
	ConversationID byte = 1
	ReplyWith      byte = 2
	InReplyTo      byte = 3
	ReplyBy        byte = 4
	Ontology       byte = 5
	Language       byte = 6
	Protocol       byte = 7
	Performative   byte = 8
	ContentType    byte = 9
	Header         byte = 10
	ErrorCode      byte = 12
)

const (
	messageHeaderBytes = 32
	draftHeaderBytes   = 16
)

// Handled is the result of a handler.
type Handled int32

const (
	Done Handled = iota
	// Open keeps the handler open until a reply or timer arrives as a later message.
	Open
)

// OnMessage handles the messages of the agent.
var OnMessage func(Message) Handled

// ExportState and ImportState pass the actor's state to another version of the agent. Setting them is optional.
var (
	ExportState func() []byte
	// ImportState returns false if it can't use the state.
	ImportState func([]byte) bool
)

// Message is a message in the memory to which the host writes it. It is valid until the handler returns.
type Message []byte

func (m Message) part(wanted int) []byte {
	lengths := [5]int{
		int(binary.LittleEndian.Uint16(m[8:])),
		int(binary.LittleEndian.Uint16(m[10:])),
		int(binary.LittleEndian.Uint16(m[12:])),
		int(binary.LittleEndian.Uint32(m[16:])),
		int(binary.LittleEndian.Uint32(m[20:])),
	}
	start := messageHeaderBytes
	for _, length := range lengths[:wanted] {
		start += length
	}
	return m[start : start+lengths[wanted]]
}

func (m Message) Has(flag uint16) bool { return binary.LittleEndian.Uint16(m[4:])&flag != 0 }
func (m Message) Performative() byte   { return m[6] }
func (m Message) ContentType() byte    { return m[7] }
func (m Message) ID() []byte           { return m.part(0) }
func (m Message) Sender() []byte       { return m.part(1) }
func (m Message) Receiver() []byte     { return m.part(2) }
func (m Message) Content() []byte      { return m.part(4) }

// Correlation returns the number of the ask for asks, replies and failures, the id of the timer for timers, and else 0.
func (m Message) Correlation() uint64 { return binary.LittleEndian.Uint64(m[24:]) }

// Extensions calls a function with the tag and value of each extension, until the function returns false.
func (m Message) Extensions(each func(tag byte, value []byte) bool) {
	for rest := m.part(3); len(rest) > 0; {
		end := 4 + int(binary.LittleEndian.Uint16(rest[2:]))
		if !each(rest[0], rest[4:end]) {
			return
		}
		rest = rest[end:]
	}
}

// Extension returns the value of the first extension with the tag, or nil if there is none.
func (m Message) Extension(wanted byte) (found []byte) {
	for tag, value := range m.Extensions {
		if tag == wanted {
			return value
		}
	}
	return nil
}

// Draft is a message to send. Call To or ForReply, Extend in ascending order of tags, Body, then Send, Ask or Reply.
type Draft []byte

func To(receiver []byte, performative byte) Draft {
	draft := make(Draft, draftHeaderBytes, draftHeaderBytes+len(receiver))
	draft[2] = performative
	binary.LittleEndian.PutUint16(draft[4:], uint16(len(receiver)))
	return append(draft, receiver...)
}

func ForReply(performative byte) Draft { return To(nil, performative) }

func (d Draft) Extend(tag byte, value []byte) Draft {
	before := binary.LittleEndian.Uint32(d[8:])
	binary.LittleEndian.PutUint32(d[8:], before+4+uint32(len(value)))
	d = append(d, tag, 0, byte(len(value)), byte(len(value)>>8))
	return append(d, value...)
}

func (d Draft) Body(contentType byte, content []byte) Draft {
	d[3] = contentType
	binary.LittleEndian.PutUint32(d[12:], uint32(len(content)))
	return append(d, content...)
}

func (d Draft) Send() { HostSend(at(d), count(d)) }

// Ask returns the number of the ask. The reply has this number as its correlation. A timeout of 0 means 30 s.
func (d Draft) Ask(timeoutMs int64) uint64 { return uint64(HostAsk(at(d), count(d), timeoutMs)) }

// Reply replies to the message that is being handled.
func (d Draft) Reply() { HostReply(at(d), count(d)) }

func at(bytes []byte) unsafe.Pointer { return unsafe.Pointer(unsafe.SliceData(bytes)) }
func count(bytes []byte) uint32      { return uint32(len(bytes)) }

// Fail fails the turn and does not return. The effects of the turn are undone, and the message is retried later.
func Fail(reason []byte) { HostFail(at(reason), count(reason)) }

// Refuse rejects the message for good and does not return. The effects of the turn are undone, and the message is not
// retried. A sender that waits for a reply gets AGENT_REFUSED with this reason.
func Refuse(reason []byte) { HostRefuse(at(reason), count(reason)) }

// answer calls the host with a buffer, and again with a larger one if the answer is longer. False means no answer.
func answer(call func(buffer unsafe.Pointer, bytes uint32) int32) ([]byte, bool) {
	buffer := make([]byte, 256)
	bytes := call(at(buffer), count(buffer))
	if int(bytes) > len(buffer) {
		buffer = make([]byte, bytes)
		bytes = call(at(buffer), count(buffer))
	}
	if bytes < 0 {
		return nil, false
	}
	return buffer[:bytes], true
}

func StateGet(key []byte) ([]byte, bool) {
	return answer(func(to unsafe.Pointer, bytes uint32) int32 { return HostStateGet(at(key), count(key), to, bytes) })
}

func StatePut(key, value []byte) { HostStatePut(at(key), count(key), at(value), count(value)) }
func StateDelete(key []byte)     { HostStateDelete(at(key), count(key)) }

// StateList returns the keys that begin with the prefix, in byte order.
func StateList(prefix []byte) (keys [][]byte) {
	rest, _ := answer(func(to unsafe.Pointer, bytes uint32) int32 {
		return HostStateList(at(prefix), count(prefix), to, bytes)
	})
	for len(rest) > 0 {
		end := 2 + int(binary.LittleEndian.Uint16(rest))
		keys = append(keys, rest[2:end])
		rest = rest[end:]
	}
	return keys
}

func Emit(topic, content []byte) { HostEmit(at(topic), count(topic), at(content), count(content)) }

func TimerSet(id uint64, delayMs int64, content []byte) {
	HostTimerSet(int64(id), delayMs, at(content), count(content))
}

func TimerCancel(id uint64) { hostTimerCancel(int64(id)) }

// Log writes to the agent's log. The levels are 0 debug, 1 info, 2 warn and 3 error.
func Log(level int32, text []byte) { HostLog(level, at(text), count(text)) }

// NowMs returns the time in milliseconds since 1970. It does not change within a turn.
func NowMs() float64 { return hostNow() }

// Random returns a random number, at least 0 and below 1.
func Random() float64 { return hostRandom() }

func ConfigGet(key []byte) ([]byte, bool) {
	return answer(func(to unsafe.Pointer, bytes uint32) int32 { return HostConfigGet(at(key), count(key), to, bytes) })
}

// FlagGet returns 1 if the flag is true, 0 if it is false, and -1 if it does not exist.
func FlagGet(key []byte) int32 { return HostFlagGet(at(key), count(key)) }

// Variant returns this actor's variant of a flag, and false if the agent has no such flag with variants.
func Variant(flag []byte) ([]byte, bool) {
	return ConfigGet(append([]byte("caxton.variant."), flag...))
}

// Outcome reports an outcome, such as "ordered". `caxton flag report` counts it for this actor's variants.
func Outcome(name []byte) { Emit(append([]byte("caxton.outcome."), name...), nil) }

// Self returns the address of this actor.
func Self() []byte {
	own, _ := answer(hostSelf)
	return own
}

// Metric says how Nearest compares vectors. With Euclidean the score is a distance, so the lowest comes first.
type Metric uint32

const (
	Cosine Metric = iota
	Dot
	Euclidean
)

type Neighbour struct {
	Score float64
	Index uint32
}

// Nearest returns the k vectors that are most similar to the query, the best first. The matrix has one vector after the
// other. It fails the turn if the lengths don't fit, or a vector has a NaN or an infinity.
func Nearest(query, matrix []float32, k int, metric Metric) []Neighbour {
	if len(query) == 0 || len(matrix)%len(query) != 0 {
		Fail([]byte("nearest: the length of the matrix is not a multiple of the query's"))
	}
	rows := len(matrix) / len(query)
	results := make([]Neighbour, min(k, rows))
	from, to := unsafe.Pointer(unsafe.SliceData(matrix)), unsafe.Pointer(unsafe.SliceData(results))
	if hostNearest(unsafe.Pointer(&query[0]), uint32(len(query)), from, uint32(rows), uint32(metric), to, uint32(len(results))) < 0 {
		Fail([]byte("nearest: a vector has a NaN or an infinity"))
	}
	return results
}

// Memory that the host accesses by its address. These variables keep it from being garbage-collected.
var inbox, exported []byte

//go:wasmexport caxton_alloc
func alloc(bytes uint32) uint32 {
	if uint32(cap(inbox)) < bytes {
		inbox = make([]byte, bytes)
	}
	inbox = inbox[:bytes]
	return uint32(uintptr(at(inbox)))
}

//go:wasmexport caxton_handle
func handle(_, bytes uint32) int32 { return int32(OnMessage(Message(inbox[:bytes]))) }

//go:wasmexport caxton_export_state
func exportState() int64 {
	if ExportState == nil {
		Fail([]byte("this agent exports no state"))
	}
	exported = ExportState()
	return int64(uintptr(at(exported)))<<32 | int64(len(exported))
}

//go:wasmexport caxton_import_state
func importState(_, bytes uint32) int32 {
	if ImportState != nil && ImportState(inbox[:bytes]) {
		return 0
	}
	return 1
}

//go:wasmimport caxton destroy
func hostDestroy()

// Destroy removes this actor with its memory, state and timers, once its open handlers have ended. Later messages go to a new actor.
func Destroy() { hostDestroy() }
