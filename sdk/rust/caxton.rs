//! The kit for agents in Rust: messages, drafts and host calls of agent ABI v1 (docs/reference/agent-abi.md).
//! An agent is a type that implements `Agent` and `Default`, and a call of the macro: `caxton::agent!(ThatType);`.

pub mod http;

/// The host calls of the ABI. Agents can use the simpler functions below instead.
pub mod host {
    #[link(wasm_import_module = "caxton")]
    extern "C" {
        pub fn send(draft: *const u8, bytes: usize);
        pub fn ask64(draft: *const u8, bytes: usize, timeout_ms: i64) -> i64;
        pub fn reply(draft: *const u8, bytes: usize);
        pub fn fail(reason: *const u8, bytes: usize) -> !;
        pub fn refuse(reason: *const u8, bytes: usize) -> !;
        pub fn state_get(key: *const u8, key_bytes: usize, buffer: *mut u8, bytes: usize) -> i32;
        pub fn state_put(key: *const u8, key_bytes: usize, value: *const u8, bytes: usize);
        pub fn state_delete(key: *const u8, key_bytes: usize);
        pub fn state_list(prefix: *const u8, prefix_bytes: usize, buffer: *mut u8, bytes: usize) -> i32;
        pub fn emit(topic: *const u8, topic_bytes: usize, content: *const u8, bytes: usize);
        pub fn timer_set64(id: i64, delay_ms: i64, content: *const u8, bytes: usize);
        pub fn timer_cancel(id: i64);
        pub fn log(level: i32, text: *const u8, bytes: usize);
        pub fn now() -> f64;
        pub fn random() -> f64;
        pub fn config_get(key: *const u8, key_bytes: usize, buffer: *mut u8, bytes: usize) -> i32;
        pub fn flag_get(key: *const u8, key_bytes: usize) -> i32;
        #[link_name = "self"]
        pub fn own_address(buffer: *mut u8, bytes: usize) -> i32;
        pub fn destroy();
        pub fn nearest(
            query: *const f32,
            dimensions: usize,
            matrix: *const f32,
            count: usize,
            metric: u32,
            results: *mut super::Neighbour,
            k: usize,
        ) -> i32;
    }
}

pub const WANTS_REPLY: u16 = 1;
pub const IS_REPLY: u16 = 2;
pub const IS_FAILURE: u16 = 4;
pub const IS_TIMER: u16 = 8;
pub const FROM_CLIENT: u16 = 16;

/// Codes of the most common performatives and content types. docs/reference/agent-abi.md has all codes.
pub const INFORM: u8 = 0;
pub const REQUEST: u8 = 1;
pub const BYTES: u8 = 0;
pub const JSON: u8 = 1;
pub const TEXT: u8 = 2;
/// Code for all other names. An extension then has the name.
pub const OTHER: u8 = 255;

/// Tags of extensions.
pub const CONVERSATION_ID: u8 = 1;
pub const REPLY_WITH: u8 = 2;
pub const IN_REPLY_TO: u8 = 3;
pub const REPLY_BY: u8 = 4;
pub const ONTOLOGY: u8 = 5;
pub const LANGUAGE: u8 = 6;
pub const PROTOCOL: u8 = 7;
pub const PERFORMATIVE: u8 = 8;
pub const CONTENT_TYPE: u8 = 9;
pub const HEADER: u8 = 10;
pub const ERROR_CODE: u8 = 12;

const MESSAGE_HEADER_BYTES: usize = 32;
const DRAFT_HEADER_BYTES: usize = 16;

/// Result of a handler.
pub enum Handled {
    Done = 0,
    /// The handler stays open until a reply or timer arrives as a later message.
    Open = 1,
}

pub trait Agent: Default {
    fn on_message(&mut self, message: &Message) -> Handled;
}

/// Passes the state of an actor to another version of the agent. Also needs `caxton::state!(ThatType);`.
pub trait State {
    fn export_state(&self) -> Vec<u8>;
    /// Returns false if the state can't be used.
    fn import_state(&mut self, state: &[u8]) -> bool;
}

/// A message in the memory to which the host writes it.
pub struct Message<'a> {
    bytes: &'a [u8],
}

impl<'a> Message<'a> {
    pub fn new(bytes: &'a [u8]) -> Self {
        Message { bytes }
    }

    fn u16_at(&self, at: usize) -> u16 {
        u16::from_le_bytes(self.bytes[at..at + 2].try_into().unwrap())
    }

    fn u32_at(&self, at: usize) -> usize {
        u32::from_le_bytes(self.bytes[at..at + 4].try_into().unwrap()) as usize
    }

    /// Returns a part of the message: 0 id, 1 sender, 2 receiver, 3 extensions, 4 content.
    fn part(&self, wanted: usize) -> &'a [u8] {
        let lengths = [
            usize::from(self.u16_at(8)),
            usize::from(self.u16_at(10)),
            usize::from(self.u16_at(12)),
            self.u32_at(16),
            self.u32_at(20),
        ];
        let start = MESSAGE_HEADER_BYTES + lengths[..wanted].iter().sum::<usize>();
        &self.bytes[start..start + lengths[wanted]]
    }

    pub fn has(&self, flag: u16) -> bool {
        self.u16_at(4) & flag != 0
    }

    pub fn performative(&self) -> u8 {
        self.bytes[6]
    }

    pub fn content_type(&self) -> u8 {
        self.bytes[7]
    }

    /// The number of the ask for asks, replies and failures, the id of the timer for timers, and else 0.
    pub fn correlation(&self) -> u64 {
        u64::from_le_bytes(self.bytes[24..32].try_into().unwrap())
    }

    pub fn id(&self) -> &'a [u8] {
        self.part(0)
    }

    pub fn sender(&self) -> &'a [u8] {
        self.part(1)
    }

    pub fn receiver(&self) -> &'a [u8] {
        self.part(2)
    }

    pub fn content(&self) -> &'a [u8] {
        self.part(4)
    }

    /// Returns the tag and value of every extension.
    pub fn extensions(&self) -> impl Iterator<Item = (u8, &'a [u8])> {
        let mut rest = self.part(3);
        std::iter::from_fn(move || {
            let tag = *rest.first()?;
            let end = 4 + usize::from(u16::from_le_bytes([rest[2], rest[3]]));
            let value = &rest[4..end];
            rest = &rest[end..];
            Some((tag, value))
        })
    }

    /// Returns the value of the first extension with the tag.
    pub fn extension(&self, tag: u8) -> Option<&'a [u8]> {
        self.extensions().find(|(found, _)| *found == tag).map(|(_, value)| value)
    }

    pub fn header(&self, name: &[u8]) -> Option<&'a [u8]> {
        self.extensions().filter(|(tag, _)| *tag == HEADER).find_map(|(_, header)| {
            let value = header.strip_prefix(name)?;
            value.strip_prefix(&[0])
        })
    }
}

/// A message to send. Call `to` or `for_reply`, `extend` in ascending tag order, `body`, then `send`, `ask` or `reply`.
pub struct Draft {
    bytes: Vec<u8>,
}

impl Draft {
    pub fn to(receiver: &[u8], performative: u8) -> Self {
        let mut bytes = vec![0; DRAFT_HEADER_BYTES];
        bytes[2] = performative;
        bytes[4..6].copy_from_slice(&(receiver.len() as u16).to_le_bytes());
        bytes.extend_from_slice(receiver);
        Draft { bytes }
    }

    pub fn for_reply(performative: u8) -> Self {
        Draft::to(b"", performative)
    }

    pub fn extend(mut self, tag: u8, value: &[u8]) -> Self {
        let before = u32::from_le_bytes(self.bytes[8..12].try_into().unwrap());
        let after = before + 4 + value.len() as u32;
        self.bytes[8..12].copy_from_slice(&after.to_le_bytes());
        self.bytes.extend_from_slice(&[tag, 0]);
        self.bytes.extend_from_slice(&(value.len() as u16).to_le_bytes());
        self.bytes.extend_from_slice(value);
        self
    }

    pub fn body(mut self, content_type: u8, content: &[u8]) -> Self {
        self.bytes[3] = content_type;
        self.bytes[12..16].copy_from_slice(&(content.len() as u32).to_le_bytes());
        self.bytes.extend_from_slice(content);
        self
    }

    pub fn send(self) {
        unsafe { host::send(self.bytes.as_ptr(), self.bytes.len()) }
    }

    /// Returns the number of the ask. The reply has this number as its correlation. A timeout of 0 means 30 s.
    pub fn ask(self, timeout_ms: i64) -> u64 {
        unsafe { host::ask64(self.bytes.as_ptr(), self.bytes.len(), timeout_ms) as u64 }
    }

    /// Replies to the message that is being handled.
    pub fn reply(self) {
        unsafe { host::reply(self.bytes.as_ptr(), self.bytes.len()) }
    }
}

/// Fails the turn. Its effects are undone, and the message is retried later.
pub fn fail(reason: &[u8]) -> ! {
    unsafe { host::fail(reason.as_ptr(), reason.len()) }
}

/// Rejects the message for good. The effects of the turn are undone, and the message is not retried. A sender that
/// waits for a reply gets AGENT_REFUSED with this reason.
pub fn refuse(reason: &[u8]) -> ! {
    unsafe { host::refuse(reason.as_ptr(), reason.len()) }
}

/// Lets a panic fail the turn with its text and place. Without this, the host only learns that the module has trapped.
pub fn report_panics() {
    std::panic::set_hook(Box::new(|panic| fail(panic.to_string().as_bytes())));
}

/// Calls the host with a buffer, and again with a larger one if the answer is longer. None means no answer.
fn answer(call: impl Fn(*mut u8, usize) -> i32) -> Option<Vec<u8>> {
    let mut buffer = vec![0; 256];
    let mut bytes = call(buffer.as_mut_ptr(), buffer.len());
    if bytes > buffer.len() as i32 {
        buffer.resize(bytes as usize, 0);
        bytes = call(buffer.as_mut_ptr(), buffer.len());
    }
    buffer.truncate(usize::try_from(bytes).ok()?);
    Some(buffer)
}

pub fn state_get(key: &[u8]) -> Option<Vec<u8>> {
    answer(|to, bytes| unsafe { host::state_get(key.as_ptr(), key.len(), to, bytes) })
}

pub fn state_put(key: &[u8], value: &[u8]) {
    unsafe { host::state_put(key.as_ptr(), key.len(), value.as_ptr(), value.len()) }
}

pub fn state_delete(key: &[u8]) {
    unsafe { host::state_delete(key.as_ptr(), key.len()) }
}

/// Returns the keys that begin with the prefix, in byte order.
pub fn state_list(prefix: &[u8]) -> Vec<Vec<u8>> {
    let all = answer(|to, bytes| unsafe { host::state_list(prefix.as_ptr(), prefix.len(), to, bytes) });
    let all = all.unwrap_or_default();
    let mut rest = all.as_slice();
    let mut keys = Vec::new();
    while let [low, high, tail @ ..] = rest {
        let (key, after) = tail.split_at(usize::from(u16::from_le_bytes([*low, *high])));
        keys.push(key.to_vec());
        rest = after;
    }
    keys
}

pub fn emit(topic: &[u8], content: &[u8]) {
    unsafe { host::emit(topic.as_ptr(), topic.len(), content.as_ptr(), content.len()) }
}

pub fn timer_set(id: u64, delay_ms: i64, content: &[u8]) {
    unsafe { host::timer_set64(id as i64, delay_ms, content.as_ptr(), content.len()) }
}

pub fn timer_cancel(id: u64) {
    unsafe { host::timer_cancel(id as i64) }
}

/// Writes to the agent's log. The levels are 0 debug, 1 info, 2 warn and 3 error.
pub fn log(level: i32, text: &[u8]) {
    unsafe { host::log(level, text.as_ptr(), text.len()) }
}

/// Returns the time in milliseconds since 1970. It does not change within a turn.
pub fn now_ms() -> f64 {
    unsafe { host::now() }
}

/// Returns a random number, at least 0 and below 1.
pub fn random() -> f64 {
    unsafe { host::random() }
}

/// With `Euclidean` the score is a distance, so the lowest comes first.
#[derive(Clone, Copy)]
pub enum Metric {
    Cosine,
    Dot,
    Euclidean,
}

#[repr(C)]
#[derive(Clone, Copy, Debug, Default)]
pub struct Neighbour {
    pub score: f64,
    pub index: u32,
}

/// Returns the k vectors that are most similar to the query, the best first. `matrix` has one vector after the other.
/// Fails the turn if the lengths don't fit, or a vector has a NaN or an infinity.
pub fn nearest(query: &[f32], matrix: &[f32], k: usize, metric: Metric) -> Vec<Neighbour> {
    if query.is_empty() || matrix.len() % query.len() != 0 {
        fail(b"nearest: the length of the matrix is not a multiple of the query's");
    }
    let count = matrix.len() / query.len();
    let mut results = vec![Neighbour::default(); k.min(count)];
    let to = results.as_mut_ptr();
    if unsafe { host::nearest(query.as_ptr(), query.len(), matrix.as_ptr(), count, metric as u32, to, results.len()) } < 0 {
        fail(b"nearest: a vector has a NaN or an infinity");
    }
    results
}

pub fn config_get(key: &[u8]) -> Option<Vec<u8>> {
    answer(|to, bytes| unsafe { host::config_get(key.as_ptr(), key.len(), to, bytes) })
}

/// Returns this actor's variant of a flag, or None if the agent has no such flag with variants.
pub fn variant(flag: &[u8]) -> Option<Vec<u8>> {
    config_get(&[b"caxton.variant.", flag].concat())
}

/// Removes this actor with its memory, state and timers, once its open handlers have ended. Later messages go to a new actor.
pub fn destroy() {
    unsafe { host::destroy() }
}

/// Reports an outcome, such as "ordered". `caxton flag report` counts it for each variant that this actor has.
pub fn outcome(name: &[u8]) {
    emit(&[b"caxton.outcome.", name].concat(), b"")
}

/// Returns None if the flag does not exist.
pub fn flag_get(key: &[u8]) -> Option<bool> {
    match unsafe { host::flag_get(key.as_ptr(), key.len()) } {
        -1 => None,
        value => Some(value == 1),
    }
}

/// Returns the address of this actor.
pub fn own_address() -> Vec<u8> {
    answer(|to, bytes| unsafe { host::own_address(to, bytes) }).unwrap_or_default()
}

/// Defines the exported functions of an agent. Their static variables are safe, because an actor has one thread.
#[macro_export]
macro_rules! agent {
    ($agent:ty) => {
        static mut CAXTON_AGENT: Option<$agent> = None;
        static mut CAXTON_INBOX: Vec<u8> = Vec::new();

        fn caxton_agent() -> &'static mut $agent {
            let agent = unsafe { &mut *core::ptr::addr_of_mut!(CAXTON_AGENT) };
            agent.get_or_insert_with(|| {
                $crate::report_panics();
                Default::default()
            })
        }

        #[no_mangle]
        extern "C" fn caxton_alloc(bytes: usize) -> *mut u8 {
            let inbox = unsafe { &mut *core::ptr::addr_of_mut!(CAXTON_INBOX) };
            inbox.resize(bytes, 0);
            inbox.as_mut_ptr()
        }

        #[no_mangle]
        extern "C" fn caxton_handle(at: *const u8, bytes: usize) -> i32 {
            let message = unsafe { std::slice::from_raw_parts(at, bytes) };
            $crate::Agent::on_message(caxton_agent(), &$crate::Message::new(message)) as i32
        }
    };
}

/// Defines the exported functions that pass an actor's state to another version of the agent.
#[macro_export]
macro_rules! state {
    ($agent:ty) => {
        static mut CAXTON_EXPORTED: Vec<u8> = Vec::new();

        #[no_mangle]
        extern "C" fn caxton_export_state() -> i64 {
            let exported = unsafe { &mut *core::ptr::addr_of_mut!(CAXTON_EXPORTED) };
            *exported = $crate::State::export_state(caxton_agent());
            (exported.as_ptr() as u32 as i64) << 32 | exported.len() as i64
        }

        #[no_mangle]
        extern "C" fn caxton_import_state(at: *const u8, bytes: usize) -> i32 {
            let state = unsafe { std::slice::from_raw_parts(at, bytes) };
            i32::from(!$crate::State::import_state(caxton_agent(), state))
        }
    };
}
