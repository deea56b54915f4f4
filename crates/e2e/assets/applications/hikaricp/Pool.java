import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import com.zaxxer.hikari.HikariDataSource;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.sql.SQLException;
import java.util.concurrent.Executors;

/** A HikariCP pool with its defaults. POST /entries with `number` inserts a row, and tries only once. */
public class Pool {
    private static final HikariDataSource POOL = new HikariDataSource();

    public static void main(String[] arguments) throws IOException, SQLException {
        configure();
        if (arguments[0].equals("install")) {
            try (POOL; var connection = POOL.getConnection(); var statement = connection.createStatement()) {
                statement.execute("CREATE TABLE entries (id BIGINT AUTO_INCREMENT PRIMARY KEY, number BIGINT NOT NULL UNIQUE)");
            }
            return;
        }
        var server = HttpServer.create(new InetSocketAddress("127.0.0.1", Integer.parseInt(System.getenv("HTTP_PORT"))), 0);
        server.createContext("/entries", Pool::addEntry);
        server.setExecutor(Executors.newCachedThreadPool());
        server.start();
    }

    private static void configure() {
        var environment = System.getenv();
        var socket = environment.get("DB_SOCKET");
        var address = socket == null ? environment.get("DB_HOST") + ":" + environment.get("DB_PORT") : "localhost";
        POOL.setJdbcUrl("jdbc:mariadb://" + address + "/" + environment.get("DB_NAME"));
        POOL.setUsername(environment.get("DB_NAME"));
        POOL.setPassword(environment.get("DB_PASSWORD"));
        if (socket != null) {
            POOL.addDataSourceProperty("localSocket", socket);
        }
        if (environment.containsKey("DB_CA")) {
            POOL.addDataSourceProperty("useSsl", "true");
            POOL.addDataSourceProperty("serverSslCert", environment.get("DB_CA"));
        }
    }

    private static void addEntry(HttpExchange exchange) throws IOException {
        var form = new String(exchange.getRequestBody().readAllBytes(), StandardCharsets.UTF_8);
        var number = Long.parseLong(form.substring("number=".length()));
        try (var connection = POOL.getConnection(); var insert = connection.prepareStatement("INSERT INTO entries (number) VALUES (?)")) {
            insert.setLong(1, number);
            insert.executeUpdate();
        } catch (SQLException error) {
            answer(exchange, 500, error.toString());
            return;
        }
        answer(exchange, 201, "{\"stored\": " + number + "}");
    }

    private static void answer(HttpExchange exchange, int status, String text) throws IOException {
        try (exchange) {
            var body = text.getBytes(StandardCharsets.UTF_8);
            exchange.sendResponseHeaders(status, body.length);
            exchange.getResponseBody().write(body);
        }
    }
}
