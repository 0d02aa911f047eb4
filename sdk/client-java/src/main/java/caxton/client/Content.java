package caxton.client;

import com.google.protobuf.ByteString;

/** The content of a message with its content type. Immutable. */
public record Content(ByteString data, String type) {
  /** Returns content of the type text/plain. */
  public static Content ofText(String text) {
    return new Content(ByteString.copyFromUtf8(text), "text/plain");
  }

  /** Returns content of the type application/json, from text that any JSON library has written. */
  public static Content ofJson(String json) {
    return new Content(ByteString.copyFromUtf8(json), "application/json");
  }

  /** Returns content of the type application/octet-stream. */
  public static Content ofBytes(byte[] bytes) {
    return new Content(ByteString.copyFrom(bytes), "application/octet-stream");
  }

  /** Returns the content of a message, such as that of an event. */
  public static Content of(caxton.v1.Message message) {
    return new Content(message.getContent(), message.getContentType());
  }

  /** Returns the bytes, decoded as UTF-8. */
  public String text() {
    return data.toStringUtf8();
  }

  /** Returns a copy of the bytes. */
  public byte[] bytes() {
    return data.toByteArray();
  }
}
