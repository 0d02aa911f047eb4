/**
 * The highest values that two limits may have. Stored data may have been written with them, whatever this node's settings are.
 * Workers need these values, and must not load the schema of the settings.
 */
export const EFFECTS_BYTES_MAX = 1024 * 1024;
export const FRAME_BYTES_MAX = (1024 - 16) * 1024;

/**
 * Space in a frame for the headers and other fields of a message, in addition to its content or the effects of its
 * turn.
 */
export const ENTRY_RESERVE_BYTES = 128 * 1024;

/** A larger message does not compete with small ones for buffers. No earlier release has accepted one. */
export const SMALL_MESSAGE_BYTES_MAX = 1024 * 1024;
