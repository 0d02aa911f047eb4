/**
 * Makes round trips with a large content, one after the other, until this process ends. Answers each line of its input with their number.
 * Usage: node bench/large-sender/main.ts ENDPOINT MIB
 */
import { setPriority } from "node:os";
import { createInterface } from "node:readline";
import { roundTripOf } from "../harness/round-trip.ts";
import { Wire } from "../harness/wire.ts";

// Other processes run first, as if this one ran on another machine.
setPriority(19);

const [endpoint, mib] = process.argv.slice(2);
const roundTrip = roundTripOf(new Wire(endpoint!), Number(mib));
let roundTrips = 0;
createInterface(process.stdin).on("line", () => console.log(roundTrips));
console.log("started");
for (; ; roundTrips++) await roundTrip();
