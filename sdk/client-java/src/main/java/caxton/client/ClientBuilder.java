package caxton.client;

import io.grpc.ChannelCredentials;
import io.grpc.InsecureChannelCredentials;
import io.grpc.TlsChannelCredentials;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.function.Supplier;

/** The options of a {@link CaxtonClient}. Bad values cause an {@link IllegalArgumentException}. */
public final class ClientBuilder {
  private final List<Endpoint> endpoints;
  private Supplier<String> tokens = () -> "";
  private boolean renewsToken;
  private String cert;
  private String key;
  private String ca;
  private String tlsName;
  private String name = "";
  private boolean inOrder;
  private Duration timeout = Duration.ofSeconds(30);
  private int attemptsMax = Integer.MAX_VALUE;

  ClientBuilder(List<String> endpoints) {
    this.endpoints = Endpoint.parseAll(endpoints);
  }

  /** Sets the token that the server has created for this program. Null means no token. */
  public ClientBuilder token(String token) {
    String text = checked(token);
    tokens = () -> text;
    renewsToken = false;
    return this;
  }

  /**
   * Sets a function that gives the token, for tokens that expire. It is called before each attempt,
   * by any thread, so it should keep its token while that is valid.
   */
  public ClientBuilder tokenSource(Supplier<String> source) {
    Objects.requireNonNull(source, "source");
    tokens = () -> checked(source.get());
    renewsToken = true;
    return this;
  }

  /**
   * Sets the client certificate with which this program logs in, and its key, in PEM. The key has
   * the form PKCS #8. A token wins over them.
   */
  public ClientBuilder certificate(String cert, String key) {
    this.cert = withoutMark(Objects.requireNonNull(cert, "cert"));
    this.key = withoutMark(Objects.requireNonNull(key, "key"));
    return this;
  }

  /** Sets the certificates to trust, in PEM. Null means those that the JVM trusts. */
  public ClientBuilder ca(String pem) {
    this.ca = pem == null ? null : withoutMark(pem);
    return this;
  }

  /**
   * Sets the name for which the certificate must be valid: for a forwarded port, for example. Null
   * means the host of the endpoint.
   */
  public ClientBuilder tlsName(String name) {
    this.tlsName = name;
    return this;
  }

  /**
   * Sets the name that is shown as the sender of messages. With a token, the sender is the name of
   * the token, and this name can only add a suffix: shop:worker-1.
   */
  public ClientBuilder name(String name) {
    this.name = Objects.requireNonNull(name, "name");
    return this;
  }

  /**
   * Starts with the first endpoint if true. By default, a client starts with a random one, so that
   * many clients spread over the nodes.
   */
  public ClientBuilder inOrder(boolean inOrder) {
    this.inOrder = inOrder;
    return this;
  }

  /**
   * Sets the default time of a call including its retries, and the time for which a subscription
   * may be interrupted. The default is 30 seconds.
   */
  public ClientBuilder timeout(Duration timeout) {
    if (timeout.isNegative() || timeout.isZero()) {
      throw new IllegalArgumentException("The timeout must be more than 0, found " + timeout);
    }
    this.timeout = timeout;
    return this;
  }

  /**
   * Limits the attempts of a call, including the first. By default, only the timeout ends the
   * retries. If a node fails, trying the other nodes is part of the same attempt.
   */
  public ClientBuilder attemptsMax(int attempts) {
    if (attempts < 1) {
      throw new IllegalArgumentException("attemptsMax must be 1 or more, found " + attempts);
    }
    this.attemptsMax = attempts;
    return this;
  }

  /** Returns a client, which connects at its first call. */
  public CaxtonClient build() {
    Nodes nodes = new Nodes(endpoints, credentials(), tlsName, inOrder);
    return new CaxtonClient(new Connection(nodes, timeout, attemptsMax, tokens, renewsToken), name);
  }

  private static String checked(String token) {
    String text = withoutMark(Objects.toString(token, "")).strip();
    if (!text.matches("[ -~]*")) {
      throw new IllegalArgumentException(
          "The token has a character that no token has: pass it as the server printed it.");
    }
    return text;
  }

  /** Removes the byte order mark that some editors put at the start of a file. */
  private static String withoutMark(String text) {
    return text.replaceFirst("^\\x{FEFF}", "");
  }

  private ChannelCredentials credentials() {
    if (!endpoints.getFirst().usesTls()) {
      if (cert != null) {
        throw new IllegalArgumentException(
            "A client certificate needs TLS: begin the endpoints with https://.");
      }
      return InsecureChannelCredentials.create();
    }
    TlsChannelCredentials.Builder tls = TlsChannelCredentials.newBuilder();
    try {
      if (ca != null) {
        tls.trustManager(certificates("ca()", ca));
      }
      if (cert != null) {
        tls.keyManager(certificates("certificate()", cert), bytesOf(key));
      }
    } catch (IOException impossible) {
      throw new UncheckedIOException(impossible);
    }
    return tls.build();
  }

  private static ByteArrayInputStream certificates(String method, String pem) {
    try {
      CertificateFactory.getInstance("X.509").generateCertificate(bytesOf(pem));
      return bytesOf(pem);
    } catch (CertificateException unreadable) {
      throw new IllegalArgumentException(
          method + " got no certificate: pass the content of a PEM file.", unreadable);
    }
  }

  private static ByteArrayInputStream bytesOf(String text) {
    return new ByteArrayInputStream(text.getBytes(StandardCharsets.UTF_8));
  }
}
