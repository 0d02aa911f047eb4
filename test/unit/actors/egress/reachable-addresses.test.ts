import { expect, test } from "vitest";
import { ReachableAddresses } from "../../../../src/actors/egress/network/reachable-addresses.ts";

test.each([
  ["public addresses", "8.8.8.8 172.32.0.1 223.255.255.255 2a00:1450::1 64:ff9b::8.8.8.8", true],
  ["private networks", "10.0.0.1 172.16.0.1 172.31.255.255 192.168.1.1 100.64.0.1 fd00::1", false],
  ["this machine", "127.0.0.1 127.9.9.9 0.0.0.0 ::1 ::", false],
  ["link-local addresses", "169.254.1.1 fe80::1 fe80::1%eth0", false],
  ["credentials of clouds", "169.254.169.254 fd00:ec2::254 100.100.100.200 168.63.129.16", false],
  ["multicast and reserved addresses", "224.0.0.1 255.255.255.255 ff02::1 2001:db8::1", false],
  ["IPv4 in IPv6", "::ffff:127.0.0.1 ::ffff:a00:1 64:ff9b::10.0.0.1 2002:7f00:1::1", false],
])("agents reach %s: %s: %s", (_, addresses, isReachable) => {
  const reachable = new ReachableAddresses("");
  for (const address of addresses.split(" ")) {
    expect({ address, isReachable: reachable.has(address) }).toEqual({ address, isReachable });
  }
});

test("the configuration can allow addresses", () => {
  const reachable = new ReachableAddresses("10.1.0.0/16, 192.168.1.7,fd00::/8");
  const found = [
    "10.1.2.3",
    "::ffff:10.1.2.3",
    "10.2.0.1",
    "192.168.1.7",
    "192.168.1.8",
    "fd12::1",
  ];
  expect(found.filter((address) => reachable.has(address))).toEqual([
    "10.1.2.3",
    "::ffff:10.1.2.3",
    "192.168.1.7",
    "fd12::1",
  ]);
});
