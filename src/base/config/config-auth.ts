/** The settings below auth: who can log in, besides the holders of tokens. */
import * as z from "zod";
import { canonicalSubject, SUBJECT_FORMS } from "../access/subject.ts";
import { issuersSchema } from "./config-issuers.ts";
import { itemsOf } from "./setting-types.ts";

export const authSchema = z
  .strictObject({
    admins: z
      .string()
      .refine((text) => itemsOf(text).every((item) => canonicalSubject(item) !== undefined), {
        error: `must be subjects, separated by commas: ${SUBJECT_FORMS}`,
      })
      .default("")
      .meta({
        description:
          "Subjects that are admins of everything without a stored grant, separated by commas, such as group:platform.",
        reloadable: true,
      }),
    issuers: issuersSchema,
  })
  .prefault({});

export type AuthConfig = Readonly<z.output<typeof authSchema>>;
