/** The tools in spec.tools of a manifest. Programs outside the server call them over MCP, and each call becomes a message. */
import * as z from "zod";
import { CaxtonError } from "../../base/errors.ts";
import type { JsonObject } from "../../base/json-object.ts";
import { argumentFindings, namesIn, unknownTypeIn } from "./tool-arguments.ts";

const TOOLS_MAX = 100;
/** Models accept tool names of at most 128 characters, and the name that they see also includes the agent's name. */
const NAME_LENGTH_MAX = 64;
const TEXT_LENGTH_MAX = 4096;

const toolSchema = z
  .strictObject({
    name: z
      .string()
      .regex(/^[A-Za-z0-9_-]+$/, "must have only A-Z, a-z, 0-9, _ and -")
      .max(NAME_LENGTH_MAX)
      .meta({
        description: "Name of the tool, unique in the manifest.",
        valueText: `text, 1 to ${NAME_LENGTH_MAX} of \`A-Z\`, \`a-z\`, \`0-9\`, \`_\` and \`-\``,
      }),
    description: z.string().min(1).max(TEXT_LENGTH_MAX).meta({
      description: "Tells a model what the tool does and when to use it.",
    }),
    input: z.record(z.string(), z.unknown()).default({ type: "object" }).meta({
      description: "JSON Schema of the arguments, which are an object.",
      valueText: "JSON Schema",
      defaultText: "any object",
    }),
    key: z.string().min(1).max(TEXT_LENGTH_MAX).default("default").meta({
      description: "Key of the actor that is asked. `{name}` stands for an argument.",
    }),
    content: z
      .union([z.string().max(TEXT_LENGTH_MAX), z.record(z.string(), z.unknown())])
      .optional()
      .meta({
        description:
          "Content of the message, if it is not the arguments as JSON. A text is sent as text, and `{name}` stands for an argument. Keys with values are added to the arguments.",
        isContent: true,
        valueText: "text, or values by key",
        defaultText: "the arguments",
      }),
    cancellable: z.boolean().optional().meta({
      description: "Whether a call is cancelled when its client cancels it or times out.",
      defaultText: "false",
    }),
  })
  .superRefine(({ input, key, content }, context) => {
    const report = (at: string, message: string): void => {
      context.addIssue({ code: "custom", path: [at], message });
    };
    if (input["type"] !== "object") {
      report("input", "must have the type object");
      return;
    }
    const unknown = unknownTypeIn(input);
    if (unknown !== undefined) {
      report("input", `is no JSON Schema: it has the unknown type ${JSON.stringify(unknown)}`);
      return;
    }
    const required = namesIn(input["required"]);
    const texts = { key, content: typeof content === "string" ? content : "" };
    for (const [at, text] of Object.entries(texts)) {
      for (const [shown, name = ""] of text.matchAll(ARGUMENT)) {
        if (!required.includes(name)) report(at, `uses ${shown}, which input does not require`);
      }
    }
  });

export const toolsSchema = z
  .array(toolSchema)
  .max(TOOLS_MAX)
  .refine((tools) => new Set(tools.map(({ name }) => name)).size === tools.length, {
    error: "two tools have the same name",
  })
  .optional()
  .meta({
    description: "Tools that programs outside can call over MCP. See docs/clients/mcp.md.",
    defaultText: "none",
  });

export type Tool = Readonly<z.output<typeof toolSchema>>;

/** Matches a placeholder for an argument in a key or a text, as in `{order}`. */
const ARGUMENT = /\{([\w-]+)\}/g;

export interface ToolMessage {
  readonly key: string;
  readonly contentType: string;
  readonly content: Buffer;
}

/** Returns the message for a call. Throws INVALID_ARGUMENT with all findings if the arguments do not fit the tool. */
export function toolMessage(tool: Tool, given: JsonObject): ToolMessage {
  const findings = argumentFindings(tool.input, given);
  if (findings.length > 0) throw new CaxtonError("INVALID_ARGUMENT", undefined, { findings });
  const filled = (text: string): string =>
    text.replace(ARGUMENT, (_, name: string) => {
      const value = given[name];
      return typeof value === "string" ? value : JSON.stringify(value);
    });
  const { key, content } = tool;
  if (typeof content === "string") {
    return { key: filled(key), contentType: "text/plain", content: Buffer.from(filled(content)) };
  }
  const json = JSON.stringify({ ...given, ...content });
  return { key: filled(key), contentType: "application/json", content: Buffer.from(json) };
}
