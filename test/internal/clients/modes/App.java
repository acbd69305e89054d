package app;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.util.List;
import java.util.Objects;
import java.util.function.BiFunction;
import java.util.function.Function;

/** What the programs in Java share. The argument names the library; see program in test/clients for the variables and the lines. */
public final class App {
    static final String MODE = System.getenv("MODE");
    static final String MASTER = System.getenv("MASTER");
    static final String PASSWORD = System.getenv("PASSWORD");
    static final List<String> NODES = List.of(System.getenv("NODES").split(","));

    /** A library's methods for the commands. */
    record Client(Function<String, ?> incr, Function<String, ?> get, BiFunction<String, String, ?> set, Function<String, ?> del) {
        Object call(String[] words) {
            return switch (words[0]) {
                case "incr" -> incr.apply(words[1]);
                case "get" -> get.apply(words[1]);
                case "set" -> set.apply(words[1], words[2]);
                case "del" -> del.apply(words[1]);
                default -> throw new IllegalArgumentException(words[0]);
            };
        }
    }

    private App() {
    }

    public static void main(String[] args) throws IOException {
        Client client = switch (args[0]) {
            case "Jedis" -> WithJedis.connect();
            case "Lettuce" -> WithLettuce.connect();
            case "Redisson" -> WithRedisson.connect();
            default -> throw new IllegalArgumentException(args[0]);
        };
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            try {
                System.out.println("ok " + Objects.toString(client.call(line.split(" ")), ""));
            } catch (RuntimeException e) {
                System.out.println("error " + e);
            }
        }
        System.exit(0);
    }
}
