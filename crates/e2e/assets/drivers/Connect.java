import java.io.FileReader;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.util.Properties;

public class Connect {
    public static void main(String[] arguments) throws Exception {
        Properties settings = new Properties();
        settings.load(new FileReader(System.getenv("SETTINGS") + "/database.properties"));
        try (Connection connection = DriverManager.getConnection(settings.getProperty("url"), settings)) {
            ResultSet rows = connection.createStatement().executeQuery(System.getenv("QUERY"));
            rows.next();
            System.out.println(rows.getString(1));
        }
    }
}
