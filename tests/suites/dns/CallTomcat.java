import jakarta.servlet.http.HttpServlet;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import org.apache.catalina.Context;
import org.apache.catalina.startup.Tomcat;

/** Starts Tomcat on port 8080, and calls it by a host name. The exit code is 0 if the request arrives with that name. */
public class CallTomcat extends HttpServlet {
    public static void main(String[] arguments) throws Exception {
        Tomcat tomcat = new Tomcat();
        tomcat.getConnector();
        Context context = tomcat.addContext("", null);
        Tomcat.addServlet(context, "name", new CallTomcat());
        context.addServletMappingDecoded("/", "name");
        tomcat.start();
        HttpRequest request = HttpRequest.newBuilder(URI.create("http://" + arguments[0] + ":8080/")).build();
        String answer = HttpClient.newHttpClient().send(request, HttpResponse.BodyHandlers.ofString()).body();
        System.out.println(answer);
        System.exit(answer.equals(arguments[0]) ? 0 : 1);
    }

    @Override
    protected void doGet(HttpServletRequest request, HttpServletResponse response) throws IOException {
        response.getWriter().print(request.getServerName());
    }
}
