package caxton.client;

import caxton.v1.ErrorDetail;
import com.google.protobuf.InvalidProtocolBufferException;
import io.grpc.Metadata;
import io.grpc.Status;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.regex.Pattern;

/** Explains why a call has failed. */
final class Failures {
  private static final Metadata.Key<byte[]> ERROR_TRAILER =
      Metadata.Key.of("caxton-error-bin", Metadata.BINARY_BYTE_MARSHALLER);

  /** A reason for UNAVAILABLE. {@code message} follows the name of the server. */
  private record Reason(String pattern, String message, String hint, boolean isRetryable) {}

  /** Patterns in the causes of a status, which differ by the TLS provider. The first one counts. */
  private static final List<Reason> REASONS =
      List.of(
          new Reason(
              "NotSslRecordException|WRONG_VERSION_NUMBER",
              "does not use TLS.",
              "Write the endpoint without https://, or turn on TLS in the server with api.tls.",
              false),
          new Reason(
              "CertificateExpiredException|CertificateNotYetValidException",
              "has a certificate that is not valid today.",
              "Renew the certificate of the server, and check the clocks of both machines.",
              false),
          new Reason(
              "No subject alternative|No name matching",
              "has a certificate for another name.",
              "Use a name that the certificate contains, add this name to the certificate, or set"
                  + " tlsName() of the builder.",
              false),
          new Reason(
              "PKIX path",
              "has a certificate that this client does not trust.",
              "Pass the certificate of its authority to ca() of the builder.",
              false),
          new Reason(
              "(?i)no_application_protocol|Failed ALPN",
              "does not offer gRPC on this port.",
              "Use the port of api.grpc.port. Behind a proxy, let the proxy accept HTTP/2.",
              false),
          new Reason(
              "First received frame was not SETTINGS",
              "does not answer with gRPC on this port.",
              "Use the port of api.grpc.port. If it uses TLS, begin the endpoint with https://.",
              false));

  private static final Reason CLOSED =
      new Reason(
          "Network closed|Connection reset|Broken pipe|channel closed",
          "closed the connection at once.",
          "If it uses TLS, begin the endpoint with https://. Also check that this is the port of"
              + " gRPC.",
          true);
  private static final Reason UNREACHABLE =
      new Reason(
          "",
          "can't be reached.",
          "Start one with 'caxton server', or pass the address of another.",
          true);

  private Failures() {}

  /** Returns the server's answer in the trailers of a failed call. */
  static Optional<ErrorDetail> answerIn(Metadata trailers) {
    byte[] encoded = trailers.get(ERROR_TRAILER);
    try {
      return encoded == null ? Optional.empty() : Optional.of(ErrorDetail.parseFrom(encoded));
    } catch (InvalidProtocolBufferException unreadable) {
      return Optional.empty();
    }
  }

  /** Returns the trailers with which a single call would have brought this answer. */
  static Metadata trailersOf(ErrorDetail answer) {
    Metadata trailers = new Metadata();
    trailers.put(ERROR_TRAILER, answer.toByteArray());
    return trailers;
  }

  /** Explains a status that has no answer of the server. */
  static ErrorDetail onTheWay(Status status, String endpoint, boolean isSent) {
    String text = Objects.toString(status.getDescription(), status.getCode().name());
    ErrorDetail.Builder detail =
        ErrorDetail.newBuilder().setCode(status.getCode().name()).setMessage(text);
    if (isOfConnection(status, isSent)) {
      Reason reason = reasonOf(status, isSent);
      return detail
          .setCode(Status.Code.UNAVAILABLE.name())
          .setMessage("The server at %s %s".formatted(endpoint, reason.message))
          .setHint(reason.hint)
          .setRetryable(reason.isRetryable)
          .build();
    }
    if (status.getCode() == Status.Code.DEADLINE_EXCEEDED) {
      detail
          .setMessage("The server at %s did not answer in time.".formatted(endpoint))
          .setHint("Look at 'caxton node status' and the server's log.");
    } else if (text.startsWith("Received message larger")) {
      detail.setHint(
          "Send less. To deploy a program, import less, or raise limits.moduleBytesMax of the"
              + " server.");
    }
    return detail.build();
  }

  /**
   * Returns true if a proxy has ended a call that has no answer, as it does when it loses its node.
   * A node sends its trailer with every error.
   */
  static boolean isCutOff(Status status) {
    return switch (status.getCode()) {
      case UNKNOWN, INTERNAL, CANCELLED -> true;
      default -> false;
    };
  }

  /** Returns true if a connection was lost or not made. gRPC has several statuses for that. */
  static boolean isOfConnection(Status status, boolean isSent) {
    return switch (status.getCode()) {
      case UNAVAILABLE -> true;
      case INTERNAL -> !isSent;
      case UNKNOWN -> !isSent || "channel closed".equals(status.getDescription());
      default -> false;
    };
  }

  private static Reason reasonOf(Status status, boolean isSent) {
    StringBuilder text = new StringBuilder().append(status.getDescription());
    for (Throwable cause = status.getCause(); cause != null; cause = cause.getCause()) {
      text.append('\n').append(cause);
    }
    return REASONS.stream()
        .filter(reason -> matches(reason, text))
        .findFirst()
        .orElse(!isSent && matches(CLOSED, text) ? CLOSED : UNREACHABLE);
  }

  private static boolean matches(Reason reason, CharSequence text) {
    return Pattern.compile(reason.pattern).matcher(text).find();
  }
}
