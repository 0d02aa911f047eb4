/**
 * The highest values that two limits may have. Stored data may have been written with them, whatever this node's settings are.
 * Workers need these values, and must not load the schema of the settings.
 */
export const EFFECTS_BYTES_MAX = 1024 * 1024;
export const FRAME_BYTES_MAX = (1024 - 16) * 1024;
