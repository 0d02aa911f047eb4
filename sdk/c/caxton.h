/*
 * The kit for agents in C: messages, drafts and host calls of agent ABI v1 (docs/reference/agent-abi.md).
 * An agent is one source file that includes this header, defines a message handler, and ends with
 * CAXTON_AGENT(on_message), where on_message is the name of the handler.
 */
#ifndef CAXTON_H
#define CAXTON_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define CAXTON_HOST(name) __attribute__((import_module("caxton"), import_name(name)))
#define CAXTON_EXPORT(name) __attribute__((export_name(name)))

/* ---- host calls ---- */

CAXTON_HOST("send") void caxton_host_send(const void *draft, size_t bytes);
CAXTON_HOST("ask64") int64_t caxton_host_ask(const void *draft, size_t bytes, int64_t timeout_ms);
CAXTON_HOST("reply") void caxton_host_reply(const void *draft, size_t bytes);
/* Fails the turn and does not return. The effects of the turn are undone, and the message is retried later. */
CAXTON_HOST("fail") _Noreturn void caxton_fail(const char *reason, size_t bytes);
/*
 * Rejects the message for good and does not return. The effects of the turn are undone, and the message is not
 * retried. A sender that waits for a reply gets AGENT_REFUSED with this reason.
 */
CAXTON_HOST("refuse") _Noreturn void caxton_refuse(const char *reason, size_t bytes);
/*
 * Returns the length of the value, or -1 if the key does not exist. Copies the value if the buffer is large
 * enough. The same holds for caxton_config_get and caxton_self.
 */
CAXTON_HOST("state_get")
int32_t caxton_state_get(const void *key, size_t key_bytes, void *buffer, size_t buffer_bytes);
CAXTON_HOST("state_put")
void caxton_state_put(const void *key, size_t key_bytes, const void *value, size_t value_bytes);
CAXTON_HOST("state_delete") void caxton_state_delete(const void *key, size_t key_bytes);
/*
 * Lists the keys that begin with the prefix. Each key follows its length, a u16. Returns the size of the list in
 * bytes. Copies the list if the buffer is large enough.
 */
CAXTON_HOST("state_list")
int32_t caxton_state_list(const void *prefix, size_t prefix_bytes, void *buffer, size_t buffer_bytes);
CAXTON_HOST("emit")
void caxton_emit(const void *topic, size_t topic_bytes, const void *content, size_t bytes);
CAXTON_HOST("timer_set64")
void caxton_timer_set(int64_t id, int64_t delay_ms, const void *content, size_t bytes);
CAXTON_HOST("timer_cancel") void caxton_timer_cancel(int64_t id);
CAXTON_HOST("log") void caxton_log(int32_t level, const char *text, size_t bytes);
/* Returns the time in milliseconds since 1970. It does not change within a turn. */
CAXTON_HOST("now") double caxton_now(void);
CAXTON_HOST("random") double caxton_random(void);
CAXTON_HOST("config_get")
int32_t caxton_config_get(const void *key, size_t key_bytes, void *buffer, size_t buffer_bytes);
/* Returns 1 if the flag is true, 0 if it is false, and -1 if it does not exist. */
CAXTON_HOST("flag_get") int32_t caxton_flag_get(const void *key, size_t key_bytes);
CAXTON_HOST("self") int32_t caxton_self(void *buffer, size_t buffer_bytes);

typedef struct {
  double score;
  uint32_t index;
} caxton_neighbour;
/* Metrics. With CAXTON_EUCLIDEAN the score is a distance, so the lowest comes first. */
enum { CAXTON_COSINE, CAXTON_DOT, CAXTON_EUCLIDEAN };
/*
 * Finds the k vectors that are most similar to the query, the best first. `matrix` has `count` vectors, one after the
 * other. Returns the number of results, or a negative number if a vector has a NaN or an infinity.
 */
CAXTON_HOST("nearest")
int32_t caxton_nearest(const float *query, size_t dimensions, const float *matrix, size_t count, int32_t metric,
                       caxton_neighbour *results, size_t k);

/* Removes this actor with its memory, state and timers, once its open handlers have ended. Later messages go to a new actor. */
CAXTON_HOST("destroy") void caxton_destroy(void);

enum { CAXTON_DEBUG, CAXTON_INFO, CAXTON_WARN, CAXTON_ERROR };

/* Results of on_message: the handler is done, or it stays open to wait for a reply or a timer. */
enum { CAXTON_DONE, CAXTON_OPEN };

enum {
  CAXTON_WANTS_REPLY = 1,
  CAXTON_IS_REPLY = 2,
  CAXTON_IS_FAILURE = 4,
  CAXTON_IS_TIMER = 8,
  CAXTON_FROM_CLIENT = 16,
};

enum {
  CAXTON_INFORM, CAXTON_REQUEST, CAXTON_QUERY_IF, CAXTON_QUERY_REF, CAXTON_CFP, CAXTON_PROPOSE,
  CAXTON_ACCEPT_PROPOSAL, CAXTON_REJECT_PROPOSAL, CAXTON_AGREE, CAXTON_REFUSE, CAXTON_FAILURE,
  CAXTON_NOT_UNDERSTOOD, CAXTON_SUBSCRIBE, CAXTON_CANCEL, CAXTON_CONFIRM, CAXTON_DISCONFIRM,
  CAXTON_INFORM_IF, CAXTON_INFORM_REF, CAXTON_PROPAGATE, CAXTON_PROXY, CAXTON_REQUEST_WHEN,
  CAXTON_REQUEST_WHENEVER,
};

enum { CAXTON_BYTES, CAXTON_JSON, CAXTON_TEXT };

/* Tags of extensions. */
enum {
  CAXTON_CONVERSATION_ID = 1,
  CAXTON_REPLY_WITH = 2,
  CAXTON_IN_REPLY_TO = 3,
  CAXTON_REPLY_BY = 4,
  CAXTON_ONTOLOGY = 5,
  CAXTON_LANGUAGE = 6,
  CAXTON_PROTOCOL = 7,
  CAXTON_PERFORMATIVE = 8,
  CAXTON_CONTENT_TYPE = 9,
  CAXTON_HEADER = 10,
  CAXTON_ERROR_CODE = 12,
};

/* ---- the message ---- */

/* The header of a message, in the memory to which the host writes it. Valid until the handler returns. */
typedef struct {
  uint32_t total_bytes;
  uint16_t flags;
  uint8_t performative;
  uint8_t content_type;
  uint16_t id_bytes;
  uint16_t sender_bytes;
  uint16_t receiver_bytes;
  uint16_t zero;
  uint32_t extension_bytes;
  uint32_t content_bytes;
  uint64_t correlation;
} caxton_message;

_Static_assert(sizeof(caxton_message) == 32, "the header of a message has 32 bytes");

/* A range of bytes, without a zero at its end. */
typedef struct {
  const uint8_t *at;
  size_t bytes;
} caxton_slice;

static inline caxton_slice caxton_id(const caxton_message *message) {
  return (caxton_slice){(const uint8_t *)(message + 1), message->id_bytes};
}

static inline caxton_slice caxton_sender(const caxton_message *message) {
  caxton_slice id = caxton_id(message);
  return (caxton_slice){id.at + id.bytes, message->sender_bytes};
}

static inline caxton_slice caxton_receiver(const caxton_message *message) {
  caxton_slice sender = caxton_sender(message);
  return (caxton_slice){sender.at + sender.bytes, message->receiver_bytes};
}

static inline caxton_slice caxton_extensions(const caxton_message *message) {
  caxton_slice receiver = caxton_receiver(message);
  return (caxton_slice){receiver.at + receiver.bytes, message->extension_bytes};
}

static inline caxton_slice caxton_content(const caxton_message *message) {
  caxton_slice extensions = caxton_extensions(message);
  return (caxton_slice){extensions.at + extensions.bytes, message->content_bytes};
}

/* Returns the value of the first extension with the tag. `at` is NULL if there is none. */
static inline caxton_slice caxton_extension(const caxton_message *message, uint8_t tag) {
  caxton_slice all = caxton_extensions(message);
  for (size_t offset = 0; offset < all.bytes;) {
    const uint8_t *at = all.at + offset;
    uint16_t bytes;
    memcpy(&bytes, at + 2, sizeof bytes);
    if (at[0] == tag) return (caxton_slice){at + 4, bytes};
    offset += 4u + bytes;
  }
  return (caxton_slice){NULL, 0};
}

/* ---- the draft ---- */

/* Memory that is reused, and only grows. */
typedef struct {
  uint8_t *at;
  size_t capacity;
} caxton_block;

static inline void caxton_reserve(caxton_block *block, size_t bytes) {
  if (bytes <= block->capacity) return;
  size_t capacity = block->capacity ? block->capacity : 1024;
  while (capacity < bytes) capacity *= 2;
  uint8_t *at = realloc(block->at, capacity);
  if (at == NULL) caxton_fail("out of memory", 13);
  block->at = at;
  block->capacity = capacity;
}

/*
 * The draft of the next message. To write and send it, call these functions in this order: caxton_draft,
 * caxton_extend for each extension in ascending order of tags, caxton_body, and then caxton_send, caxton_ask or
 * caxton_reply.
 */
static caxton_block caxton_out;
static size_t caxton_out_bytes;

static inline void caxton_append(const void *from, size_t bytes) {
  caxton_reserve(&caxton_out, caxton_out_bytes + bytes);
  if (bytes > 0) memcpy(caxton_out.at + caxton_out_bytes, from, bytes);
  caxton_out_bytes += bytes;
}

static inline void caxton_set_u32(size_t offset, uint32_t value) {
  memcpy(caxton_out.at + offset, &value, sizeof value);
}

/* Begins a draft. The receiver is empty for a reply. */
static inline void caxton_draft(uint8_t performative, const char *receiver, size_t receiver_bytes) {
  const uint8_t header[16] = {0, 0, performative, 0, (uint8_t)receiver_bytes,
                              (uint8_t)(receiver_bytes >> 8)};
  caxton_out_bytes = 0;
  caxton_append(header, sizeof header);
  caxton_append(receiver, receiver_bytes);
}

static inline void caxton_extend(uint8_t tag, const void *value, uint16_t bytes) {
  uint32_t extension_bytes;
  memcpy(&extension_bytes, caxton_out.at + 8, sizeof extension_bytes);
  caxton_set_u32(8, extension_bytes + 4 + bytes);
  const uint8_t header[4] = {tag, 0, (uint8_t)bytes, (uint8_t)(bytes >> 8)};
  caxton_append(header, sizeof header);
  caxton_append(value, bytes);
}

static inline void caxton_body(uint8_t content_type, const void *content, size_t bytes) {
  caxton_out.at[3] = content_type;
  caxton_set_u32(12, bytes);
  caxton_append(content, bytes);
}

static inline void caxton_send(void) {
  caxton_host_send(caxton_out.at, caxton_out_bytes);
}

/* Returns the number of the ask. The reply has this number as its correlation. A timeout of 0 means 30 s. */
static inline uint64_t caxton_ask(int64_t timeout_ms) {
  return (uint64_t)caxton_host_ask(caxton_out.at, caxton_out_bytes, timeout_ms);
}

static inline void caxton_reply(void) {
  caxton_host_reply(caxton_out.at, caxton_out_bytes);
}

/* Writes a number in decimal. Returns its length, at most 20. Much smaller than printf. */
static inline size_t caxton_decimal(char *to, uint64_t value) {
  size_t bytes = value < 10 ? 0 : caxton_decimal(to, value / 10);
  to[bytes] = (char)('0' + value % 10);
  return bytes + 1;
}

/* ---- flags with variants ---- */

/* Names of flags, variants and outcomes have at most 63 bytes. */
enum { CAXTON_NAME_BYTES_MAX = 63 };

/* Appends a name to a text. Returns the new length. A name that is too long is cut to one that is still too long. */
static inline size_t caxton_append_name(char *text, const void *name, size_t bytes) {
  size_t at = strlen(text);
  if (bytes > CAXTON_NAME_BYTES_MAX) bytes = CAXTON_NAME_BYTES_MAX + 1;
  memcpy(text + at, name, bytes);
  return at + bytes;
}

/* Reads this actor's variant of a flag, like caxton_config_get. Returns -1 if there is no such flag with variants. */
static inline int32_t caxton_variant(const void *flag, size_t flag_bytes, void *buffer, size_t buffer_bytes) {
  char key[16 + CAXTON_NAME_BYTES_MAX] = "caxton.variant.";
  return caxton_config_get(key, caxton_append_name(key, flag, flag_bytes), buffer, buffer_bytes);
}

/* Reports an outcome, such as "ordered". `caxton flag report` counts it for each variant that this actor has. */
static inline void caxton_outcome(const void *name, size_t bytes) {
  char topic[16 + CAXTON_NAME_BYTES_MAX] = "caxton.outcome.";
  caxton_emit(topic, caxton_append_name(topic, name, bytes), topic, 0);
}

/* ---- the exported functions ---- */

#define CAXTON_AGENT(on_message)                                              \
  static caxton_block caxton_inbox;                                           \
  CAXTON_EXPORT("caxton_alloc") void *caxton_alloc(size_t bytes) {            \
    caxton_reserve(&caxton_inbox, bytes);                                     \
    return caxton_inbox.at;                                                   \
  }                                                                           \
  CAXTON_EXPORT("caxton_handle") int32_t caxton_handle(const void *at, size_t bytes) { \
    (void)bytes;                                                              \
    return on_message(at);                                                    \
  }

#endif
