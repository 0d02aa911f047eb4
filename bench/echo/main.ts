/** A bare gRPC server for comparison: it returns the bytes it gets. Prints its port. */
import {
  Server,
  ServerCredentials,
  type handleBidiStreamingCall,
  type handleUnaryCall,
} from "@grpc/grpc-js";
import { ECHO_SERVICE } from "./service.ts";

const echo: handleUnaryCall<Buffer, Buffer> = (call, done) => {
  done(null, call.request);
};

const stream: handleBidiStreamingCall<Buffer, Buffer> = (call) => {
  call.on("data", (bytes: Buffer) => call.write(bytes));
};

const server = new Server();
server.addService(ECHO_SERVICE, { echo, stream });
server.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (error, port) => {
  if (error !== null) throw error;
  process.stdout.write(`${port}\n`);
});
