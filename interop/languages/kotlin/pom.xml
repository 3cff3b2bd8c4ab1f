<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>holdfast.interop</groupId>
  <artifactId>program</artifactId>
  <version>1</version>
  <properties>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <restate.version>2.4.0</restate.version>
    <!-- The Kotlin version that the SDK uses. -->
    <kotlin.version>2.2.10</kotlin.version>
    <kotlin.language>2.2</kotlin.language>
    <kotlin.compiler.jvmTarget>17</kotlin.compiler.jvmTarget>
    <generated>${project.build.directory}/generated</generated>
  </properties>
  <dependencies>
    <dependency>
      <groupId>dev.restate</groupId>
      <artifactId>sdk-kotlin-http</artifactId>
      <version>${restate.version}</version>
    </dependency>
    <dependency>
      <groupId>dev.restate</groupId>
      <artifactId>sdk-request-identity</artifactId>
      <version>${restate.version}</version>
    </dependency>
    <dependency>
      <groupId>org.jetbrains.kotlinx</groupId>
      <artifactId>kotlinx-coroutines-core-jvm</artifactId>
      <version>1.10.2</version>
    </dependency>
    <!-- The SDK's HTTP server, in the version that the SDK uses. The SDK does not expose it at compile time. -->
    <dependency>
      <groupId>io.vertx</groupId>
      <artifactId>vertx-core</artifactId>
      <version>4.5.18</version>
      <!-- Otherwise this version would override the newer one that the SDK needs to write its manifest. -->
      <exclusions>
        <exclusion>
          <groupId>com.fasterxml.jackson.core</groupId>
          <artifactId>jackson-core</artifactId>
        </exclusion>
      </exclusions>
    </dependency>
  </dependencies>
  <build>
    <finalName>program</finalName>
    <sourceDirectory>src/main/kotlin</sourceDirectory>
    <plugins>
      <!-- The SDK generates service definitions and clients with KSP, which has no Maven plugin. -->
      <plugin>
        <artifactId>maven-antrun-plugin</artifactId>
        <version>3.1.0</version>
        <executions>
          <execution>
            <phase>process-sources</phase>
            <goals>
              <goal>run</goal>
            </goals>
            <configuration>
              <target>
                <java classname="com.google.devtools.ksp.cmdline.KSPJvmMain" classpathref="maven.plugin.classpath" fork="true" failonerror="true">
                  <arg value="-module-name=program"/>
                  <arg value="-jvm-target=${kotlin.compiler.jvmTarget}"/>
                  <arg value="-language-version=${kotlin.language}"/>
                  <arg value="-api-version=${kotlin.language}"/>
                  <arg value="-libraries=${toString:maven.compile.classpath}"/>
                  <arg value="-source-roots=${project.build.sourceDirectory}"/>
                  <arg value="-project-base-dir=${project.basedir}"/>
                  <arg value="-output-base-dir=${generated}"/>
                  <arg value="-caches-dir=${generated}/caches"/>
                  <arg value="-kotlin-output-dir=${generated}/kotlin"/>
                  <arg value="-java-output-dir=${generated}/java"/>
                  <arg value="-class-output-dir=${project.build.outputDirectory}"/>
                  <arg value="-resource-output-dir=${project.build.outputDirectory}"/>
                  <arg value="${toString:maven.plugin.classpath}"/>
                </java>
              </target>
            </configuration>
          </execution>
        </executions>
        <dependencies>
          <dependency>
            <groupId>com.google.devtools.ksp</groupId>
            <artifactId>symbol-processing-aa-embeddable</artifactId>
            <version>2.3.14</version>
          </dependency>
          <dependency>
            <groupId>dev.restate</groupId>
            <artifactId>sdk-api-kotlin-gen</artifactId>
            <version>${restate.version}</version>
          </dependency>
        </dependencies>
      </plugin>
      <plugin>
        <groupId>org.jetbrains.kotlin</groupId>
        <artifactId>kotlin-maven-plugin</artifactId>
        <version>${kotlin.version}</version>
        <executions>
          <execution>
            <goals>
              <goal>compile</goal>
            </goals>
            <configuration>
              <sourceDirs>
                <sourceDir>${project.build.sourceDirectory}</sourceDir>
                <sourceDir>${generated}/kotlin</sourceDir>
              </sourceDirs>
              <compilerPlugins>
                <plugin>kotlinx-serialization</plugin>
              </compilerPlugins>
            </configuration>
          </execution>
        </executions>
        <dependencies>
          <dependency>
            <groupId>org.jetbrains.kotlin</groupId>
            <artifactId>kotlin-maven-serialization</artifactId>
            <version>${kotlin.version}</version>
          </dependency>
        </dependencies>
      </plugin>
      <plugin>
        <artifactId>maven-jar-plugin</artifactId>
        <version>3.4.2</version>
      </plugin>
      <plugin>
        <artifactId>maven-dependency-plugin</artifactId>
        <version>3.8.1</version>
        <executions>
          <execution>
            <phase>package</phase>
            <goals>
              <goal>copy-dependencies</goal>
            </goals>
            <configuration>
              <includeScope>runtime</includeScope>
              <outputDirectory>${project.build.directory}/lib</outputDirectory>
            </configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
</project>
