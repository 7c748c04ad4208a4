import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.runtime.distributed.Crypto;

/** Prints `class name=default` for each config that the given classes define. */
public class ConfigDefaults {
    public static void main(String[] classes) throws Exception {
        for (var name : classes) {
            for (var definition : definitions(Class.forName(name))) {
                for (var key : definition.configKeys().values()) {
                    var value = key.hasDefault() ? ConfigDef.convertToString(key.defaultValue, key.type) : null;
                    System.out.println(name + " " + key.name + "=" + value);
                }
            }
        }
    }

    /** A class has its definitions in fields or in methods. The largest comes last, so that it counts. */
    static List<ConfigDef> definitions(Class<?> type) throws Exception {
        var found = new ArrayList<ConfigDef>();
        for (var field : type.getDeclaredFields()) {
            if (!ConfigDef.class.isAssignableFrom(field.getType()) || !Modifier.isStatic(field.getModifiers())) continue;
            field.setAccessible(true);
            found.add((ConfigDef) field.get(null));
        }
        for (var method : type.getDeclaredMethods()) {
            if (method.getReturnType() != ConfigDef.class) continue;
            method.setAccessible(true);
            var parameters = method.getParameterTypes();
            if (parameters.length == 1 && parameters[0] == Crypto.class) {
                found.add((ConfigDef) method.invoke(null, Crypto.SYSTEM));
            } else if (parameters.length == 0 && Modifier.isStatic(method.getModifiers())) {
                found.add((ConfigDef) method.invoke(null));
            } else if (parameters.length == 0 && !Modifier.isAbstract(type.getModifiers())) {
                found.add((ConfigDef) method.invoke(type.getConstructor().newInstance()));
            }
        }
        found.sort(Comparator.comparingInt(each -> each.names().size()));
        return found;
    }
}
