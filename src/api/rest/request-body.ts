/** Reads the body of a request, JSON or a form, with a size limit. */
import { isUtf8 } from "node:buffer";
import type { IncomingMessage } from "node:http";
import { Readable } from "node:stream";
import { Busboy } from "@fastify/busboy";
import { CaxtonError, shorten } from "../../base/errors.ts";
import { MIB } from "../../base/quantities/units.ts";
import { withoutMark } from "../../base/read-text.ts";
import type { Receiving } from "../http/receiving.ts";
import { isJsonType, refusal } from "../service/validate.ts";
import { BASE64 } from "../json/json-fields.ts";

const FORM_TYPE = "multipart/form-data";
/** Form field that is read as text even if it is uploaded as a file. */
const TEXT_FIELD = "manifest";
/** Maximum number of fields in a form. No request has as many fields. */
const FORM_PARTS_MAX = 32;
/** Size of the pieces in which a form is parsed. Nothing more is parsed after the piece with an error. */
const SLICE_BYTES = 64 * 1024;

export interface BodyOptions {
  readonly receiving: Receiving;
  /** Throws if a body is too large for the method. */
  readonly checkBytes: (bytes: number) => void;
  /** Throws if JSON has too many values for the method. */
  readonly checkValues: (json: Buffer) => void;
  /** True if the method accepts forms. Only methods that take files do. */
  readonly takesForms: boolean;
}

export interface JsonBody {
  readonly value: unknown;
  /** Original text of the body. Empty for a form. */
  readonly text: string;
}

/** Reads the body of a request. Returns undefined if there is no body. */
export async function readJsonBody(
  request: IncomingMessage,
  { receiving, checkBytes, checkValues, takesForms }: BodyOptions,
): Promise<JsonBody | undefined> {
  const announced = Number(request.headers["content-length"] ?? 0);
  if (announced > 0) checkBytes(announced);
  const body = await receive(request, receiving, checkBytes);
  if (body.length === 0) return undefined;
  const encoding = request.headers["content-encoding"] ?? "identity";
  if (encoding !== "identity") {
    const message = `is encoded with ${shorten(encoding)}`;
    const findings = [{ at: "body", message, hint: "Send it without Content-Encoding." }];
    throw new CaxtonError("UNSUPPORTED_MEDIA_TYPE", `The body ${message}.`, { findings });
  }
  const type = request.headers["content-type"] ?? "";
  if (takesForms && type.startsWith(FORM_TYPE)) {
    return { value: await formFields(body, type), text: "" };
  }
  if (!isJsonType(type)) {
    const message = `is "${shorten(type)}", not application/json`;
    const findings = [{ at: "body", message }];
    throw new CaxtonError("UNSUPPORTED_MEDIA_TYPE", `The body ${message}.`, { findings });
  }
  checkValues(body);
  if (!isUtf8(body)) throw refusal({ at: "body", message: "is not UTF-8" });
  const text = withoutMark(body.toString());
  try {
    return { value: JSON.parse(text), text };
  } catch (error) {
    throw refusal({ at: "body", message: `is not JSON: ${(error as Error).message}` });
  }
}

/** A body must end or grow by PROGRESS_BYTES within this time. A limit for the whole body would cut off large ones on slow links. */
const PROGRESS_MS = 60_000;
const PROGRESS_BYTES = MIB;

/** Reads a body as it is. */
export function receive(
  request: IncomingMessage,
  receiving: Receiving,
  checkBytes: (bytes: number) => void,
): Promise<Buffer> {
  const coding = request.headers["transfer-encoding"] ?? "chunked";
  if (coding.toLowerCase() !== "chunked")
    return Promise.reject(
      refusal({ at: "body", message: `has the Transfer-Encoding ${shorten(coding)}, not chunked` }),
    );
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    const fail = (error: Error): void => {
      clearTimeout(stalled);
      body.end();
      chunks.length = 0;
      request.off("data", take);
      reject(error);
    };
    const body = receiving.begin(fail);
    const stalled = setTimeout(() => fail(new CaxtonError("REQUEST_TOO_SLOW")), PROGRESS_MS);
    let nextBytes = PROGRESS_BYTES;
    const take = (chunk: Buffer): void => {
      chunks.push(chunk);
      if (body.bytes + chunk.length >= nextBytes) {
        nextBytes = body.bytes + chunk.length + PROGRESS_BYTES;
        stalled.refresh();
      }
      body.add(chunk.length);
      try {
        checkBytes(body.bytes);
      } catch (error) {
        fail(error as Error);
      }
    };
    const cut = (): void => {
      fail(refusal({ at: "body", message: "ends early: the connection was closed" }));
    };
    request.on("data", take);
    request.on("end", () => {
      clearTimeout(stalled);
      body.end();
      // Every request closes after its end, and making the error would cost more than reading a small body.
      request.off("close", cut);
      resolve(Buffer.concat(chunks.splice(0)));
    });
    request.on("error", cut);
    request.on("close", cut);
  });
}

/**
 * Returns the fields of a form as they would be in JSON: a file `module` becomes `moduleBase64`, and other fields are
 * text.
 */
function formFields(body: Buffer, type: string): Promise<unknown> {
  const fields: Record<string, unknown> = {};
  return new Promise((resolve, reject) => {
    const fail = (): void => {
      reject(refusal({ at: "body", message: `is not valid ${FORM_TYPE}` }));
    };
    try {
      // Allows fields as long as the body, whose size is already limited. With its default limit, the library would
      // silently cut longer fields.
      const limits = { fieldSize: body.length, parts: FORM_PARTS_MAX };
      const form = new Busboy({ headers: { "content-type": type }, limits });
      const source = Readable.from(slicesOf(body));
      form.on("partsLimit", () => {
        source.unpipe(form);
        reject(refusal({ at: "body", message: `has more than ${FORM_PARTS_MAX} parts` }));
      });
      form.on("field", (name, value) => (fields[name] = value));
      form.on("file", (name, file) => {
        const chunks: Buffer[] = [];
        // Fails also if the form ends within a file. Without this listener, the error would end the process.
        file.on("error", fail);
        file.on("data", (chunk: Buffer) => chunks.push(chunk));
        file.on("end", () => {
          const bytes = Buffer.concat(chunks);
          if (name === TEXT_FIELD) {
            if (!isUtf8(bytes)) reject(refusal({ at: name, message: "is not UTF-8" }));
            fields[name] = bytes.toString();
          } else fields[name + BASE64] = bytes.toString("base64");
        });
      });
      form.on("error", fail);
      form.on("finish", () => resolve(fields));
      source.pipe(form);
    } catch {
      fail();
    }
  });
}

function* slicesOf(body: Buffer): Generator<Buffer> {
  for (let at = 0; at < body.length; at += SLICE_BYTES) yield body.subarray(at, at + SLICE_BYTES);
}
