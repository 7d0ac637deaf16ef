import java.io.FileInputStream;
import java.security.KeyStore;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;

/** Arguments: a truststore and client chains, in PEM. Prints one verdict for each chain, from the trust manager that Kafka uses. */
public class CheckClients {
    static X509Certificate[] read(String path) throws Exception {
        try (FileInputStream input = new FileInputStream(path)) {
            return CertificateFactory.getInstance("X.509").generateCertificates(input).toArray(new X509Certificate[0]);
        }
    }

    public static void main(String[] paths) throws Exception {
        KeyStore store = KeyStore.getInstance("PKCS12");
        store.load(null, null);
        for (X509Certificate trusted : read(paths[0])) {
            store.setCertificateEntry("trusted-" + store.size(), trusted);
        }
        TrustManagerFactory factory = TrustManagerFactory.getInstance("PKIX");
        factory.init(store);
        X509TrustManager manager = (X509TrustManager) factory.getTrustManagers()[0];
        for (int index = 1; index < paths.length; index++) {
            try {
                manager.checkClientTrusted(read(paths[index]), "EC");
                System.out.println("accepted");
            } catch (CertificateException error) {
                System.out.println(error.toString().replace('\n', ' '));
            }
        }
    }
}
