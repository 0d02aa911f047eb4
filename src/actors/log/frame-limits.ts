import type { Config } from "../../base/config/config-schema.ts";
import { ENTRY_RESERVE_BYTES } from "../../base/config/limit-bounds.ts";
import { invalidConfig } from "../../base/errors.ts";

/**
 * Lowers limits.frameBytesMax to the largest frame that the storage accepts. Throws INVALID_CONFIG if the effects of
 * one turn could then be too large for a frame.
 */
export function withinFrames(config: Config, frameBytesMax: number): Config {
  if (config.limits.frameBytesMax <= frameBytesMax) return config;
  const { effectsBytesMax } = config.limits;
  if (effectsBytesMax + ENTRY_RESERVE_BYTES > frameBytesMax) {
    const message = `must be at least ${String(ENTRY_RESERVE_BYTES)} below what storage takes in one frame (${String(frameBytesMax)}), found ${String(effectsBytesMax)}`;
    const hint = "Lower it and set limits.sentBytesMax, or raise max_payload of the NATS servers.";
    throw invalidConfig({ at: "limits.effectsBytesMax", message, hint });
  }
  return { ...config, limits: { ...config.limits, frameBytesMax } };
}
