package caxton.client;

import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The address of a node. {@code text} is the endpoint as the user wrote it. */
record Endpoint(String text, String host, int port, boolean usesTls) {
  /** Matches a host name, an IPv4 address or an IPv6 address in brackets. */
  private static final String HOST = "(?<host>\\[[^\\s\\[\\]]+\\]|[^\\s:/\\[\\]]+)";

  private static final Pattern FORM =
      Pattern.compile("(?i)(?:(?<scheme>https?)://)?" + HOST + "(?::(?<port>\\d{1,5}))?/?");
  private static final int PORT_MAX = 65535;

  /** Reads endpoints, each of which may be a list with commas. Drops repeated entries. */
  static List<Endpoint> parseAll(List<String> texts) {
    String list = String.join(",", texts);
    if (list.isEmpty()) {
      throw new IllegalArgumentException("The list of endpoints is empty.");
    }
    List<Endpoint> endpoints =
        Arrays.stream(list.split(",", -1))
            .map(text -> parse(text.strip(), list))
            .distinct()
            .toList();
    Optional<Endpoint> secure = endpoints.stream().filter(Endpoint::usesTls).findFirst();
    Optional<Endpoint> plain = endpoints.stream().filter(each -> !each.usesTls).findFirst();
    if (secure.isPresent() && plain.isPresent()) {
      throw new IllegalArgumentException(
          "%s uses TLS, but %s does not: begin all endpoints with https://, or none."
              .formatted(secure.get().text, plain.get().text));
    }
    return endpoints;
  }

  private static Endpoint parse(String text, String list) {
    if (text.isEmpty()) {
      throw new IllegalArgumentException(
          "An endpoint is missing in \"%s\": write host:port.".formatted(list));
    }
    Matcher parts = FORM.matcher(text);
    if (parts.matches() && (parts.group("scheme") != null || parts.group("port") != null)) {
      boolean usesTls = "https".equalsIgnoreCase(parts.group("scheme"));
      int defaultPort = usesTls ? 443 : 80;
      int port = parts.group("port") == null ? defaultPort : Integer.parseInt(parts.group("port"));
      if (port <= PORT_MAX) {
        return new Endpoint(text, parts.group("host").replaceAll("[\\[\\]]", ""), port, usesTls);
      }
    }
    throw new IllegalArgumentException(
        "\"%s\" is not an endpoint such as 127.0.0.1:50051, or https://example.org:50051 for TLS."
            .formatted(text));
  }
}
