package rebound.junit;

/** A refused command, a deployment that does not recover, or an error of a simulated test. */
public final class ReboundException extends RuntimeException {
    private static final long serialVersionUID = 1;

    /** Creates an exception without a cause. */
    public ReboundException(String message) {
        super(message);
    }

    /** Creates an exception with a cause, which may be null. */
    public ReboundException(String message, Throwable cause) {
        super(message, cause);
    }
}
