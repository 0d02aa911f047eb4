/** Passes on the answer of a model as it is. The body of a request is the model's URL. */
export default {
  fetch: async (request: Request): Promise<Response> =>
    fetch(await request.text(), { method: "POST", body: "{}" }),
};
